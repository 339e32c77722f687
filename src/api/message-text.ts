/**
 * Formats requests like the log of etcd 3.7: protobuf's text form on one line. Fields are in
 * `<...>` if etcd replaces a value by its size or omits a password, and otherwise in `{...}`.
 */
import { ENUM_VALUES, type FieldRow, MESSAGE_FIELDS } from "./generated/tables.ts";

type Message = Readonly<Record<string, unknown>>;

const SECRETS: ReadonlySet<string> = new Set(["password", "hashedPassword", "simple_token"]);

/** Messages that etcd formats in a special way. */
const SPECIAL: Readonly<Record<string, (message: Message) => string>> = {
  PutRequest: (message) => withSize("PutRequest", message),
  TxnRequest: ({ compare, success, failure }) =>
    `compare:<${textsOf(compare, compareText)}> success:<${textsOf(success, operationText)}> ` +
    `failure:<${textsOf(failure, operationText)}>`,
  LeaseGrantRequest: ({ TTL, ID }) => `ttl:${TTL}-second id:${hexOf(ID)}`,
  LeaseRevokeRequest: ({ ID }) => `id:${hexOf(ID)}`,
  AuthenticateRequest: ({ name }) => `name:${name}`,
  AuthUserAddRequest: ({ name }) => `name:${name}`,
  AuthUserChangePasswordRequest: ({ name }) => `name:${name}`,
};

/** Approximate length after which further operations of a transaction are left out. */
const LISTED_LENGTH_MAX = 64 * 1024;
/** Length that the operations of the current message may still take. */
let leftLength = 0;

/** `type` is the name of the message in the generated tables. */
export function messageText(type: string, message: object): string {
  leftLength = LISTED_LENGTH_MAX;
  return bareText(type, message);
}

/** Returns the text in etcd's brackets. */
export function enclosedText(type: string, message: object): string {
  return enclosed(type, messageText(type, message));
}

function bareText(type: string, message: object): string {
  const special = SPECIAL[type];
  return special === undefined
    ? fieldsOf(type, message as Message).join(" ")
    : special(message as Message);
}

function enclosed(type: string, text: string): string {
  return SPECIAL[type] === undefined ? `{${text}}` : `<${text}>`;
}

function textsOf(messages: unknown, textOf: (message: Message) => string): string {
  const texts: string[] = [];
  for (const message of messages as readonly Message[]) {
    if (leftLength <= 0) return [...texts, "..."].join(" ");
    const leftBefore = leftLength;
    texts.push(textOf(message));
    leftLength = leftBefore - texts.at(-1)!.length - 1;
  }
  return texts.join(" ");
}

function compareText(compare: Message): string {
  return compare.value === undefined
    ? fieldsOf("Compare", compare).join(" ")
    : withSize("Compare", compare);
}

function operationText(operation: Message): string {
  const field = (MESSAGE_FIELDS.RequestOp ?? []).find(({ name }) => operation[name] !== undefined);
  return field === undefined ? "" : fieldText(field, operation[field.name]);
}

/** Formats a value as its size. etcd writes a space behind each field here. */
function withSize(type: string, message: Message): string {
  const { length } = message.value as Uint8Array;
  return fieldsOf(type, message, length === 0 ? "" : `value_size:${length}`)
    .map((text) => `${text} `)
    .join("");
}

function fieldsOf(type: string, message: Message, size = ""): string[] {
  const texts: string[] = [];
  for (const field of MESSAGE_FIELDS[type] ?? []) {
    const value = message[field.name];
    if (value === undefined || value === null || SECRETS.has(field.name)) continue;
    if (field.name === "value" && value instanceof Uint8Array) {
      if (size !== "") texts.push(size);
      continue;
    }
    for (const item of field.repeated ? (value as readonly unknown[]) : [value]) {
      if (isShown(field, item)) texts.push(fieldText(field, item));
    }
  }
  return texts;
}

function isShown({ repeated, oneof }: FieldRow, value: unknown): boolean {
  const isDefault = !value || (value as Uint8Array | string).length === 0;
  return !isDefault || repeated || oneof !== undefined;
}

function hexOf(id: unknown): string {
  return BigInt.asUintN(64, id as bigint)
    .toString(16)
    .padStart(16, "0");
}

function fieldText({ name, type }: FieldRow, value: unknown): string {
  const [kind, ofType] = type.split(":") as [string, string | undefined];
  if (kind === "message") return `${name}:${enclosed(ofType!, bareText(ofType!, value as object))}`;
  if (kind === "enum") return `${name}:${enumName(ofType!, value as number)}`;
  const isText = typeof value === "string" || value instanceof Uint8Array;
  return `${name}:${isText ? quoted(Buffer.from(value as string)) : value}`;
}

function enumName(type: string, value: number): string {
  const names = Object.entries(ENUM_VALUES[type] ?? {});
  return names.find(([, number]) => number === value)?.[0] ?? String(value);
}

const SHORT_ESCAPES: ReadonlyMap<number, string> = new Map([
  [0x09, "\\t"],
  [0x0a, "\\n"],
  [0x0d, "\\r"],
  [0x22, '\\"'],
  [0x5c, "\\\\"],
]);

/** Longest key in a line of the log. */
const QUOTED_BYTES_MAX = 1024;

function quoted(bytes: Uint8Array): string {
  let text = '"';
  for (const byte of bytes.subarray(0, QUOTED_BYTES_MAX)) {
    const short = SHORT_ESCAPES.get(byte);
    if (short !== undefined) text += short;
    else if (byte >= 0x20 && byte < 0x7f) text += String.fromCharCode(byte);
    else text += `\\${byte.toString(8).padStart(3, "0")}`;
  }
  return bytes.length > QUOTED_BYTES_MAX ? `${text}"...` : `${text}"`;
}
