import { useState } from "hono/jsx/dom";
import { CopyButton } from "../parts/copy-button.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { NameText } from "../parts/key-link.tsx";
import { discardDraft, useDrafts } from "../state/drafts.ts";
import { nameOfInput } from "../state/key-name.ts";
import { countOf } from "../text/format.ts";

/** Shows the number of unsaved drafts, and leads back to their editors. */
export function DraftList() {
  const drafts = useDrafts();
  const [isOpen, setIsOpen] = useState(false);
  const close = () => setIsOpen(false);
  if (drafts.length === 0) return null;
  return (
    <>
      <button type="button" class="quiet" onClick={() => setIsOpen(true)}>
        {countOf(drafts.length, "unsaved draft")}
      </button>
      {isOpen && (
        <Dialog title="Unsaved drafts" onClose={close}>
          <ul class="plain">
            {drafts.map(({ id, name, text, base }) => (
              <li key={id}>
                <a href={id} onClick={close}>
                  {base === null && "New key "}
                  <NameText name={nameOfInput(name)} />
                </a>{" "}
                <CopyButton text={text} label="Copy the draft" />
                <button type="button" class="quiet" onClick={() => discardDraft(id)}>
                  Discard
                </button>
              </li>
            ))}
          </ul>
          <p class="note">Drafts are kept in this tab until you save or discard them.</p>
          <div class="actions">
            <button type="button" onClick={close}>
              Close
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
