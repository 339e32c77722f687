/** Opens the form for a key, from its draft if there is one. A draft needs no connection to the member. */
import { keyAddress, prefixAddress } from "../parts/key-link.tsx";
import { Shown } from "../parts/states.tsx";
import { findDraft } from "../state/drafts.ts";
import { inputOfName, type KeyName } from "../state/key-name.ts";
import { readEntry } from "../state/keys.ts";
import { isLockKey, LOCK_NOT_WRITABLE } from "../state/locks.ts";
import { useData } from "../state/use-data.ts";
import { baseOf, draftOf, EditorForm } from "./editor-form.tsx";

export function Editor({ name }: { readonly name: KeyName }) {
  const id = keyAddress(name, { edit: "" });
  const entry = useData(name, (signal) => readEntry(name, undefined, signal));
  if (entry.data && isLockKey(name, entry.data)) return <p class="empty">{LOCK_NOT_WRITABLE}</p>;
  const base = baseOf(entry.data ?? null);
  const initial = findDraft(id) ?? (base && draftOf(id, inputOfName(name), base));
  if (initial !== null) return <EditorForm name={name} initial={initial} back={keyAddress(name)} />;
  return (
    <Shown of={entry} name="the value">
      {(found) => (
        <p class="empty">
          {found === null
            ? "This key does not exist."
            : typeof found.value === "string"
              ? "This value cannot be edited here, because the browser would change its mixed line endings."
              : "This value is binary, so it cannot be edited here."}
        </p>
      )}
    </Shown>
  );
}

export function NewKey({ prefix }: { readonly prefix: KeyName }) {
  const id = prefixAddress(prefix, { new: "" });
  const initial = findDraft(id) ?? draftOf(id, inputOfName(prefix), null);
  return <EditorForm name={null} initial={initial} back={prefixAddress(prefix)} />;
}
