import type { KeyName } from "../state/key-name.ts";
import { lastDeletion } from "../state/writes.ts";
import { countText } from "../text/format.ts";
import { NameText, prefixAddress } from "./key-link.tsx";

/** Leads back to the prefix that the user has last deleted, if it is below this one. */
export function LastDeletion({ below }: { readonly below: KeyName }) {
  const deletion = lastDeletion.use();
  if (!deletion?.prefix.startsWith(below)) return null;
  const { prefix, revision } = deletion;
  return (
    <p class="note">
      You deleted <NameText name={prefix} /> after revision {countText(revision)}.{" "}
      <a href={prefixAddress(prefix, { revision: String(revision) })}>
        Show what has changed since
      </a>
    </p>
  );
}
