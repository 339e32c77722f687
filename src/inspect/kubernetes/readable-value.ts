/** Finds out how people can read a value: as an object of Kubernetes, JSON, MessagePack, and each of these in gzip. */
import { gunzipSync } from "node:zlib";
import { ProtoError } from "../../api/index.ts";
import { JsonTextError, parseJson } from "../../api/json/index.ts";
import { budget, runSteps, type Steps } from "../../base/budget.ts";
import { byteSizeText } from "../../base/byte-size.ts";
import { utf8Text } from "../../base/bytes.ts";
import { exactNumber, hasEntries } from "../../base/exact-number.ts";
import { ComplexValueError, type DecodeLimits, ItemCounter, TOOL_LIMITS } from "./decode-limits.ts";
import { decodeObject, isKubernetesObject, type JsonObject } from "./decode-object.ts";
import { goYaml } from "./go-yaml.ts";
import { decodeMessagePack } from "./message-pack.ts";

export interface StoredValue {
  readonly value: Uint8Array;
  /** Shown as the object's resourceVersion. */
  readonly mod_revision: number;
}

const GZIP = [0x1f, 0x8b];
/** Length at which the YAML for the command line is cut. Indentation can multiply a value's size. */
const TOOL_LENGTH_MAX = 256 << 20;
/** Number of bytes in which the provider of an encrypted value is looked for. */
const HEAD_BYTES = 200;
const ENCRYPTED = /^k8s:enc:([^:]+):[^:]*:([^:]*):/;

const strictText = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Forms in which people can read a value. */
export interface ValueForms {
  /** An object of Kubernetes, as its API server has it. */
  readonly object: KubernetesObject | null;
  /** A list or a map; undefined where there is none. */
  readonly data: unknown;
  /** Null for bytes that are none; where something is wrong with the value, the reason. */
  readonly text: string | null;
  /** The value without its gzip. */
  readonly bytes: Uint8Array;
}

/**
 * Returns the text that `kubectl get -o yaml` prints for an object, which leaves out who manages its
 * fields unless that is asked for. Text that has no structure stays as it is.
 */
export function readableValue(
  { value, mod_revision }: StoredValue,
  showsManagers: boolean,
  limits = TOOL_LIMITS,
): string {
  const { object, data, text, bytes } = formsOf(value, limits);
  if (data !== undefined) {
    const yaml = runSteps(
      object === null
        ? goYaml(data, TOOL_LENGTH_MAX)
        : yamlOf(object, mod_revision, showsManagers, TOOL_LENGTH_MAX),
    );
    const isCut = yaml.length > TOOL_LENGTH_MAX;
    return isCut ? `${yaml}# truncated after ${byteSizeText(TOOL_LENGTH_MAX)}\n` : yaml;
  }
  const known = text ?? `# ${bytes.length} bytes in an unknown format\n${bytes.toHex()}`;
  return known.endsWith("\n") ? known : `${known}\n`;
}

/** Decodes a value without a pause, for the command line. */
export function formsOf(value: Uint8Array, limits = TOOL_LIMITS): ValueForms {
  return runSteps(readForms(value, limits));
}

/** A value that exceeds the limits has no `data`, and its text says why unless it is text itself. */
export function* readForms(value: Uint8Array, limits: DecodeLimits): Steps<ValueForms> {
  const counter = new ItemCounter(limits);
  if (!GZIP.every((byte, i) => value[i] === byte)) return yield* plainForms(value, counter);
  const { unpackedBytesMax } = limits;
  let unpacked: Uint8Array;
  try {
    unpacked = gunzipSync(value, { maxOutputLength: unpackedBytesMax });
  } catch (error) {
    budget.spendItem(unpackedBytesMax);
    const { code, message } = error as NodeJS.ErrnoException;
    const isLarge = code === "ERR_BUFFER_TOO_LARGE";
    const problem = isLarge
      ? `more than ${byteSizeText(unpackedBytesMax)} when decompressed`
      : message;
    const text = `# gzip, ${value.length} bytes: ${problem}`;
    return { object: null, data: undefined, text, bytes: value };
  }
  budget.spendItem(2 * unpacked.length);
  if (budget.isSpent()) yield;
  return yield* plainForms(unpacked, counter);
}

function* plainForms(value: Uint8Array, counter: ItemCounter): Steps<ValueForms> {
  const none = { object: null, data: undefined, text: null, bytes: value };
  const isKubernetes = isKubernetesObject(value);
  const text = isKubernetes ? null : textOf(value);
  budget.spendItem(value.length);
  try {
    if (isKubernetes) {
      const found = yield* objectIn(value, counter);
      return typeof found === "string" ? { ...none, text: found } : withData(none, found);
    }
    if (text === null) return withData(none, yield* decodeMessagePack(value, counter));
    const [, provider, key] = ENCRYPTED.exec(text) ?? [];
    if (provider !== undefined) return { ...none, text: encrypted(provider, key!) };
    const plain = { ...none, text };
    if (!/^\s*[[{]/.test(text)) return plain;
    return withData(plain, yield* parseJson(text, (_, depth) => counter.add(depth), exactNumber));
  } catch (error) {
    if (!(error instanceof ComplexValueError || error instanceof JsonTextError)) throw error;
    const form = isKubernetes ? "a Kubernetes object" : "MessagePack";
    const reason = `# ${form}, ${value.length} bytes: not decoded, because it has ${error.message}`;
    return { ...none, text: text ?? reason };
  }
}

function withData(forms: ValueForms, data: unknown): ValueForms {
  return { ...forms, data, object: isObject(data) ? data : null };
}

/** Returns a text for an object that cannot be read. */
function* objectIn(value: Uint8Array, counter: ItemCounter): Steps<JsonObject | string> {
  try {
    const { object, apiVersion, kind } = yield* decodeObject(value, counter);
    return object ?? `# ${kind} of ${apiVersion}, which this version of cairn cannot decode`;
  } catch (error) {
    if (error instanceof ProtoError || error instanceof JsonTextError) {
      return `# a corrupt Kubernetes object: ${error.message}`;
    }
    throw error;
  }
}

/** The text of an encrypted value begins with its provider, and binary data follow. */
function textOf(value: Uint8Array): string | null {
  const head = utf8Text(value.subarray(0, HEAD_BYTES));
  if (ENCRYPTED.test(head)) return head;
  try {
    return strictText.decode(value);
  } catch {
    return null;
  }
}

function encrypted(provider: string, key: string): string {
  return `# encrypted by the API server with ${provider}, key ${key}`;
}

type KubernetesObject = JsonObject & { readonly metadata: JsonObject };

function isObject(value: unknown): value is KubernetesObject {
  const { apiVersion, kind, metadata } = Object(value) as JsonObject;
  const isNamed = typeof apiVersion === "string" && typeof kind === "string";
  return isNamed && hasEntries(metadata) && !Array.isArray(metadata);
}

/** Changes the metadata of the object, because a copy of a large one would take too long. */
export function yamlOf(
  object: KubernetesObject,
  revision: number,
  showsManagers: boolean,
  lengthMax: number,
): Steps<string> {
  if (!showsManagers) delete object.metadata.managedFields;
  object.metadata.resourceVersion = String(revision);
  return goYaml(object, lengthMax);
}
