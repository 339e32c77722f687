import { type Child, useRef } from "hono/jsx/dom";
import { setRenewing, useSession } from "../state/session.ts";
import { useElementEffect } from "./element-effect.ts";

interface DialogProps {
  readonly title: string;
  readonly isWide?: boolean;
  readonly onClose: () => void;
  readonly children?: Child;
}

/** Window in front of the page. The browser keeps the focus inside, and closes it with Escape. */
export function Dialog({ title, isWide, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useElementEffect(dialog, (element) => element.showModal(), []);
  const { state } = useSession();
  return (
    <dialog ref={dialog} class={isWide ? "large" : undefined} aria-label={title} onClose={onClose}>
      <h2>{title}</h2>
      {state === "ended" && (
        <p class="caution">
          Your session has ended.{" "}
          <button type="button" class="quiet" onClick={() => setRenewing(true)}>
            Log in again
          </button>
        </p>
      )}
      <div class="content">{children}</div>
    </dialog>
  );
}

interface ConfirmationProps extends DialogProps {
  /** Label of the button that confirms. */
  readonly action: string;
  readonly onConfirm: () => void;
}

/** Asks before an action that cannot be undone. */
export function Confirmation({ title, action, onConfirm, onClose, children }: ConfirmationProps) {
  const confirm = () => {
    onClose();
    onConfirm();
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <p>{children}</p>
      <div class="actions">
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <button type="button" class="danger" onClick={confirm}>
          {action}
        </button>
      </div>
    </Dialog>
  );
}
