import { type Child, useLayoutEffect, useState } from "hono/jsx/dom";
import { Problem } from "../state/requests.ts";
import { useAction } from "./action.ts";
import { Dialog } from "./dialog.tsx";
import { OutageNote, ProblemNote, Waiting } from "./states.tsx";

interface WriteDialogProps<Snapshot> {
  readonly title: string;
  /** Label of the button that confirms. */
  readonly action: string;
  readonly isDeletion?: boolean;
  /** Reads what the dialog shows. It throws if the write is impossible. */
  readonly read: () => Promise<Snapshot>;
  /** Writes on the condition that the snapshot still holds, and otherwise throws a conflict. */
  readonly write: (snapshot: Snapshot) => Promise<void>;
  /** Advice that is shown after a conflict. */
  readonly afterConflict?: Child;
  readonly onClose: () => void;
  readonly children: (snapshot: Snapshot) => Child;
}

/** Confirms a write. What it shows is read once, and changes only if the user asks for that. */
export function WriteDialog<Snapshot>({
  title,
  action,
  isDeletion,
  read,
  write,
  afterConflict,
  onClose,
  children,
}: WriteDialogProps<Snapshot>) {
  const [snapshot, setSnapshot] = useState<Snapshot | null>(null);
  const [isOutdated, setIsOutdated] = useState(false);
  const reading = useAction(async () => {
    setSnapshot(null);
    setIsOutdated(false);
    setSnapshot(await read());
  });
  const writing = useAction(async () => {
    try {
      await write(snapshot!);
      onClose();
    } catch (error) {
      if (!(error instanceof Problem && error.isConflict)) throw error;
      setIsOutdated(true);
    }
  });
  useLayoutEffect(() => void reading.run(), []);
  const problem = isOutdated
    ? "Conflict: nothing was changed, because another client has written since this was shown."
    : reading.problem || writing.problem;
  return (
    <Dialog title={title} isWide onClose={onClose}>
      {snapshot !== null && <div class="content">{children(snapshot)}</div>}
      {reading.isBusy && <Waiting for="the current state" />}
      <OutageNote isDeletion={isDeletion} />
      {problem !== "" && <ProblemNote text={problem} />}
      {isOutdated && afterConflict}
      <div class="actions">
        {(isOutdated || reading.problem !== "") && (
          <button type="button" onClick={() => reading.run()}>
            Show the current state
          </button>
        )}
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <button
          type="button"
          class="danger"
          disabled={snapshot === null || isOutdated || writing.isBusy}
          onClick={() => writing.run()}
        >
          {action}
        </button>
      </div>
    </Dialog>
  );
}
