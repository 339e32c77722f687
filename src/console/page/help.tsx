import { useState } from "hono/jsx/dom";
import { Dialog } from "./parts/dialog.tsx";

/** The third item selects what a shortcut acts on. It is listed only while the page has that. */
const KEYS: readonly (readonly [key: string, meaning: string, target: string])[] = [
  ["1 … 6", "Switch views", "[data-hotkey='1']"],
  ["/", "Search keys", "[data-hotkey='2']"],
  ["↑ ↓", "Move through the tree", ".tree"],
  ["→ ←", "Expand or collapse a prefix", ".tree"],
  ["Enter", "Open the selected key or the first match", ".keys"],
  ["e", "Edit the key", "[data-hotkey=e]"],
  ["n", "Create a key", "[data-hotkey=n]"],
  ["Delete", "Delete the key or prefix, after confirmation", "[data-hotkey=Delete]"],
  ["Esc", "Leave a field or close a dialog", "body"],
];

export function Help() {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <button
        type="button"
        class="quiet help"
        data-hotkey="?"
        aria-label="Keyboard shortcuts"
        onClick={() => setIsOpen(true)}
      >
        ?
      </button>
      {isOpen && (
        <Dialog title="Keyboard shortcuts" onClose={() => setIsOpen(false)}>
          <dl class="hotkeys">
            {KEYS.filter(([, , target]) => document.querySelector(target)).map(([key, meaning]) => (
              <div key={key}>
                <dt>
                  <kbd>{key}</kbd>
                </dt>
                <dd>{meaning}</dd>
              </div>
            ))}
          </dl>
          <div class="actions">
            <button type="button" onClick={() => setIsOpen(false)}>
              Close
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
