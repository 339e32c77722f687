/** Asks for the options of a copy, a move or an import. Only a transfer that was previewed can be applied. */
import { useState } from "hono/jsx/dom";
import { byteSizeText } from "../../../base/byte-size.ts";
import {
  affectedCount,
  emptyDestinationFailure,
  leasesNote,
  type Plan,
  planTransfer,
  type Selection,
  type Transfer,
} from "../../../transfer/index.ts";
import { useAction } from "../parts/action.ts";
import { Dialog } from "../parts/dialog.tsx";
import { NameText } from "../parts/key-link.tsx";
import { OutageNote, ProblemNote } from "../parts/states.tsx";
import { bytesOfName, inputOfName, nameOfBytes, nameOfInput } from "../state/key-name.ts";
import { countOf, countText } from "../text/format.ts";
import { useJob } from "./job.ts";
import { KeyGroups } from "./key-groups.tsx";
import { memberStore } from "./member-store.ts";
import { groupsOf, KINDS, runTransfer, unrecordedGroupOf } from "./run-transfer.ts";
import { useAbort } from "./use-abort.ts";

interface TransferDialogProps {
  readonly kind: Transfer["kind"];
  /** Source of a copy or a move. */
  readonly from: Selection;
  readonly onClose: () => void;
}

interface Options {
  readonly to: string;
  readonly file: File | undefined;
  readonly overwrite: boolean;
  readonly dropLeases: boolean;
  readonly allowsBareLines: boolean;
}

export function TransferDialog({ kind, from, onClose }: TransferDialogProps) {
  const source = nameOfBytes(from.key);
  const [options, setOptions] = useState<Options>({
    to: kind === "import" ? "" : inputOfName(source),
    file: undefined,
    overwrite: false,
    dropLeases: false,
    allowsBareLines: false,
  });
  const [plan, setPlan] = useState<Plan | null>(null);
  const [checkedCount, setCheckedCount] = useState(0);
  const newSignal = useAbort();
  const job = useJob();
  const { isBusy, problem, run } = useAction(async () => {
    const signal = newSignal();
    const onProgress = ({ total }: { total: number }) => setCheckedCount(total);
    setCheckedCount(0);
    const transfer = transferOf(kind, from, options);
    const failure = emptyDestinationFailure(transfer);
    if (failure !== null) throw new Error(`This is not possible, because ${failure}.`);
    setPlan(await planTransfer(memberStore(signal), transfer, { signal, onProgress }));
  });
  const change = (fields: Partial<Options>) => {
    setOptions({ ...options, ...fields });
    setPlan(null);
  };
  const apply = async () => {
    setPlan(null);
    if (await runTransfer(plan!)) onClose();
  };
  const preview = (event: Event) => {
    event.preventDefault();
    void run();
  };
  const inputOf = (event: Event) => event.target as HTMLInputElement;
  const checkbox = (name: "overwrite" | "dropLeases" | "allowsBareLines", label: string) => (
    <label class="check">
      <input
        type="checkbox"
        checked={options[name]}
        onChange={(event: Event) => change({ [name]: inputOf(event).checked })}
      />
      {label}
    </label>
  );
  // After an interruption, the form returns with its options, so that the transfer can be finished.
  if (job !== null) return null;
  const { action } = KINDS[kind];
  const noun = from.isPrefix ? "prefix" : "key";
  const count = plan === null ? 0 : affectedCount(plan, plan);
  return (
    <Dialog
      title={kind === "import" ? "Import keys" : `${action} a ${noun}`}
      isWide
      onClose={onClose}
    >
      <form class="transfer" onSubmit={preview}>
        <fieldset disabled={isBusy}>
          {kind === "import" ? (
            <label>
              Export file
              <input
                type="file"
                ref={(input: HTMLInputElement | null) => showFile(input, options.file)}
                onChange={(event: Event) => change({ file: inputOf(event).files![0] })}
              />
            </label>
          ) : (
            <p>
              Source: <NameText name={source} />
            </p>
          )}
          <label>
            {kind === "import" ? "Destination (optional)" : `Destination ${noun}`}
            <input
              class="key"
              value={options.to}
              placeholder={
                kind === "import" ? "If empty, the keys keep the names in the file" : undefined
              }
              spellCheck="false"
              autocomplete="off"
              onInput={(event: Event) => change({ to: inputOf(event).value })}
            />
          </label>
          {checkbox("overwrite", "Overwrite existing keys")}
          {checkbox("dropLeases", "Write the keys without their leases")}
          {kind === "import" &&
            checkbox("allowsBareLines", "Accept a file without an export header")}
        </fieldset>
        {plan !== null && <Preview plan={plan} />}
        {isBusy && <p role="status">{countOf(checkedCount, "key")} checked …</p>}
        <OutageNote />
        {problem !== "" && <ProblemNote text={problem} />}
        <div class="actions">
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          <button type="submit" class={count === 0 ? "main" : ""} disabled={isBusy}>
            Preview
          </button>
          {count > 0 && (
            <button type="button" class="main" disabled={isBusy} onClick={apply}>
              {action} {countOf(count, "key")}
            </button>
          )}
        </div>
      </form>
    </Dialog>
  );
}

/** Restores the selected file after the input has been rendered again. */
function showFile(input: HTMLInputElement | null, file: File | undefined): void {
  if (input === null || file === undefined || input.files!.length > 0) return;
  const list = new DataTransfer();
  list.items.add(file);
  input.files = list.files;
}

function transferOf(kind: Transfer["kind"], from: Selection, options: Options): Transfer {
  const { file, allowsBareLines, overwrite, dropLeases } = options;
  const to = bytesOfName(nameOfInput(options.to));
  if (kind !== "import") return { kind, from, to, overwrite, dropLeases };
  if (file === undefined) throw new Error("Choose a file to import.");
  const open = () => chunksOf(file);
  return {
    kind,
    file: { open, allowsBareLines },
    to: to.length > 0 ? to : undefined,
    overwrite,
    dropLeases,
  };
}

const CHUNK_BYTES = 256 * 1024;

async function* chunksOf(file: File): AsyncGenerator<Uint8Array, void, void> {
  for (let at = 0; at < file.size; at += CHUNK_BYTES) {
    yield new Uint8Array(await file.slice(at, at + CHUNK_BYTES).arrayBuffer());
  }
}

function Preview({ plan }: { readonly plan: Plan }) {
  const { total, bytes, leased, revision } = plan;
  const note = leasesNote(plan);
  const guard = `Keys that change after revision ${countText(revision)} are neither overwritten nor deleted.`;
  if (total === 0) return <p role="status">The source has no keys.</p>;
  return (
    <>
      <KeyGroups groups={[...groupsOf(plan, plan), unrecordedGroupOf(plan)]} />
      <p class="note" role="status">
        {affectedCount(plan, plan) === 0
          ? "There is nothing to write."
          : `${byteSizeText(bytes)} to write. ${guard}`}
        {leased > 0 && ` ${countOf(leased, "key")} will expire with a lease.`}
        {note !== "" && ` ${note}.`}
      </p>
    </>
  );
}
