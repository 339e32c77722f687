/** Reads values in a readable form. */

import type { DecodedValue } from "../../../api/answers/index.ts";
import type { KeyName } from "../state/key-name.ts";
import { readableRevision } from "../state/keys.ts";
import { getJson } from "../state/requests.ts";
import { hexTable } from "../text/hex.ts";
import { formatJson, jsonError } from "../text/json.ts";

interface Asked {
  readonly revision?: string | undefined;
  /** Form of the value; without it, the best one. */
  readonly form?: string | undefined;
  /** Asks for the whole of a large value. */
  readonly isWhole?: boolean;
  /** Keeps the final line feed of a text, which may be the only difference. */
  readonly isCompared?: boolean;
}

function valuePath(name: KeyName, { revision, form, isWhole }: Asked): string {
  const decode = form === undefined ? "decode" : `decode=${form}`;
  return `/kv/${name}?${decode}${revision ? `&revision=${revision}` : ""}${isWhole ? "&whole" : ""}`;
}

export async function readValue(
  name: KeyName,
  asked: Asked,
  signal?: AbortSignal,
): Promise<DecodedValue> {
  // The member rejects an address whose revision is not a number.
  const wanted = Number(asked.revision);
  const revision =
    wanted > 0 ? String(await readableRevision(name, wanted, signal)) : asked.revision;
  const read = (form: string | undefined) =>
    getJson<DecodedValue>(valuePath(name, { ...asked, revision, form }), signal);
  const value = await read(asked.form);
  if (value.type === "hex") return { ...value, text: hexTable(value.text, rowBytes()) };
  let { text } = value;
  if (value.type === "json" && value.types.includes("text") && !value.isPart) {
    // The member formats the parsed value, which has lost duplicate names.
    const stored = await read("text");
    const isSame = stored.revision === value.revision && jsonError(stored.text) === null;
    if (isSame) text = formatJson(stored.text);
  }
  const isExact = asked.isCompared && value.type === "text";
  return { ...value, text: isExact ? text : text.replace(/\n$/, "") };
}

/** Reads two revisions in one form: the wanted one, or the best that both can take. */
export async function readComparison(
  name: KeyName,
  revisions: readonly [before: string, after: string | undefined],
  wanted: string | undefined,
  signal: AbortSignal,
): Promise<[before: DecodedValue, after: DecodedValue]> {
  const readOne = (revision: string | undefined, form: string | undefined) =>
    readValue(name, { revision, form, isWhole: true, isCompared: true }, signal);
  const read = (form: string | undefined) =>
    Promise.all([readOne(revisions[0], form), readOne(revisions[1], form)]);
  const [before, after] = await read(undefined);
  const forms = after.types.filter((form) => before.types.includes(form));
  const form = forms.find((each) => each === wanted) ?? forms[0];
  return before.type === form && after.type === form ? [before, after] : read(form);
}

/** Returns the number of bytes in a row of digits, which depends on the screen. */
function rowBytes(): number {
  return matchMedia("(max-width: 720px)").matches ? 8 : 16;
}

/** Returns whether a key is an object of Kubernetes with passwords or keys. */
export function isSecret(name: KeyName, { text }: Pick<DecodedValue, "text">): boolean {
  return isSecretName(name) || /^\s*"?kind"?: "?Secret\b/m.test(text);
}

export function isSecretName(name: KeyName): boolean {
  return name.includes("/secrets/");
}
