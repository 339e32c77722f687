/** Buttons that change a key, if the member allows it. */
import { useState } from "hono/jsx/dom";
import type { DecodedValue } from "../../../api/answers/index.ts";
import { useAction } from "../parts/action.ts";
import { keyAddress } from "../parts/key-link.tsx";
import { ProblemNote } from "../parts/states.tsx";
import { goTo } from "../state/address.ts";
import type { KeyName } from "../state/key-name.ts";
import { mayWrite } from "../state/writes.ts";
import { putKeyBack } from "../transfer/put-back.ts";
import { TransferButtons } from "../transfer/transfer-buttons.tsx";
import { Deletion } from "./deletion.tsx";

interface KeyActionsProps {
  readonly name: KeyName;
  readonly value: DecodedValue;
  readonly isPast: boolean;
}

export function KeyActions({ name, value, isPast }: KeyActionsProps) {
  const [isDeleting, setIsDeleting] = useState(false);
  if (isPast) return mayWrite() ? <PutBack name={name} value={value} /> : null;
  return (
    <div class="actions">
      {mayWrite() && value.types.includes("text") && (
        <a class="button" data-hotkey="e" href={keyAddress(name, { edit: "" })}>
          Edit
        </a>
      )}
      <TransferButtons name={name} isPrefix={false} />
      {mayWrite() && (
        <button type="button" data-hotkey="Delete" onClick={() => setIsDeleting(true)}>
          Delete …
        </button>
      )}
      {isDeleting && <Deletion name={name} seen={value} onClose={() => setIsDeleting(false)} />}
    </div>
  );
}

function PutBack({ name, value }: Pick<KeyActionsProps, "name" | "value">) {
  const { isBusy, problem, run } = useAction(async () => {
    await putKeyBack(name, value.revision);
    goTo(keyAddress(name));
  });
  return (
    <div class="actions">
      {problem !== "" && <ProblemNote text={problem} />}
      <button type="button" disabled={isBusy} onClick={run}>
        Restore this value
      </button>
    </div>
  );
}
