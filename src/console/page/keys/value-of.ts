/** Reads values in a readable form. */

import type { DecodedValue } from "../../../api/answers/index.ts";
import type { KeyName } from "../state/key-name.ts";
import { getJson } from "../state/requests.ts";
import { hexTable } from "../text/hex.ts";

export interface Asked {
  readonly revision?: string | undefined;
  /** Form of the value; without it, the best one. */
  readonly form?: string | undefined;
  /** Asks for the whole of a large value. */
  readonly isWhole?: boolean;
}

export function valuePath(name: KeyName, { revision, form, isWhole }: Asked): string {
  const decode = form === undefined ? "decode" : `decode=${form}`;
  return `/kv/${name}?${decode}${revision ? `&revision=${revision}` : ""}${isWhole ? "&whole" : ""}`;
}

export async function readValue(path: string, signal?: AbortSignal): Promise<DecodedValue> {
  const value = await getJson<DecodedValue>(path, signal);
  const text =
    value.type === "hex" ? hexTable(value.text, rowBytes()) : value.text.replace(/\n$/, "");
  return { ...value, text };
}

/** Returns the number of bytes in a row of digits, which depends on the screen. */
function rowBytes(): number {
  return matchMedia("(max-width: 720px)").matches ? 8 : 16;
}

/** Returns whether a key is an object of Kubernetes with passwords or keys. */
export function isSecret(name: KeyName, { text }: DecodedValue): boolean {
  return isSecretName(name) || /^\s*"?kind"?: "?Secret\b/m.test(text);
}

export function isSecretName(name: KeyName): boolean {
  return name.includes("/secrets/");
}
