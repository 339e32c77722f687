import { byteSizeText } from "../../../base/byte-size.ts";
import { CopyButton } from "../parts/copy-button.tsx";
import { keyAddress } from "../parts/key-link.tsx";
import type { Fields } from "../state/address.ts";
import type { KeyName } from "../state/key-name.ts";
import { FoldedText } from "./folded-text.tsx";
import type { ShownValue } from "./value-of.ts";

interface ValueProps {
  readonly name: KeyName;
  readonly fields: Fields;
  readonly value: ShownValue;
}

export function Value({ name, fields, value }: ValueProps) {
  const { text, copied, type, isPart, bytes } = value;
  if (bytes === 0) return <p class="empty">The value is empty.</p>;
  return (
    <div class="value-box">
      <CopyButton text={copied} label={isPart ? "Copy this part" : "Copy the value"} />
      <FoldedText text={text} form={type} />
      {isPart && (
        <p class="note">
          This is the beginning of {byteSizeText(bytes)}.{" "}
          <a href={keyAddress(name, { ...fields, whole: "" })}>Show all</a>
        </p>
      )}
    </div>
  );
}
