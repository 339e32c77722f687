import { addressOf, type Fields } from "../state/address.ts";
import { displayedName, type KeyName } from "../state/key-name.ts";

export function keyAddress(key: KeyName, fields: Fields = {}): string {
  return addressOf("keys", { key, ...fields });
}

/** Returns the address of all keys that begin with the prefix. */
export function prefixAddress(prefix: KeyName, fields: Fields = {}): string {
  return addressOf("keys", { prefix, ...fields });
}

/** Text of a name, whose direction does not affect the text around it. */
export function NameText({ name }: { readonly name: KeyName }) {
  return <bdi class="key">{displayedName(name)}</bdi>;
}

interface KeyLinkProps {
  readonly name: KeyName;
  readonly isPrefix?: boolean;
  /** Beginning that is not shown. */
  readonly below?: KeyName;
}

export function KeyLink({ name, isPrefix = false, below = "" }: KeyLinkProps) {
  return (
    <a href={isPrefix ? prefixAddress(name) : keyAddress(name)}>
      {name === "" ? "all keys" : <NameText name={name.slice(below.length)} />}
    </a>
  );
}
