import { byteSizeText } from "../../../base/byte-size.ts";
import { bytesOfName, type KeyName } from "../state/key-name.ts";

interface KeySizeProps {
  readonly name: KeyName;
  readonly valueBytes: number;
}

/** Shows the size of a key as the tree and the prefix quotas count it: its name and its value. */
export function KeySize({ name, valueBytes }: KeySizeProps) {
  const nameBytes = bytesOfName(name).length;
  const parts = `name ${byteSizeText(nameBytes)}, value ${byteSizeText(valueBytes)}`;
  return <span title={parts}>{byteSizeText(nameBytes + valueBytes)}</span>;
}
