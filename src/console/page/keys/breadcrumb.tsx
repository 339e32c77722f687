import { CopyButton } from "../parts/copy-button.tsx";
import { NameText, prefixAddress } from "../parts/key-link.tsx";
import { type KeyName, parentOf, textOfName } from "../state/key-name.ts";
import { useSeparators } from "../state/separators.ts";

/** Shows the name as a heading, with a link to each prefix above. */
export function Breadcrumb({ name }: { readonly name: KeyName }) {
  const separators = useSeparators();
  const parent = (child: KeyName): KeyName => parentOf(child, separators);
  const above: KeyName[] = [];
  for (let prefix = parent(name); prefix !== ""; prefix = parent(prefix)) above.unshift(prefix);
  return (
    <h1 class="name">
      <a href={prefixAddress("")}>All keys</a>{" "}
      {above.map((prefix) => (
        <a key={prefix} href={prefixAddress(prefix)}>
          <NameText name={prefix.slice(parent(prefix).length)} />
        </a>
      ))}
      <NameText name={name.slice(parent(name).length)} />
      {name !== "" && <CopyButton text={textOfName(name)} label="Copy the name" />}
    </h1>
  );
}
