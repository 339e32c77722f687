/** Shows the progress of a write of many keys, and then what was and was not done. */
import { Dialog } from "../parts/dialog.tsx";
import { Share } from "../parts/share.tsx";
import { OutageNote, ProblemNote } from "../parts/states.tsx";
import { countOf } from "../text/format.ts";
import { dismissJob, type Job, progressText, stopJob, useJob } from "./job.ts";
import { KeyGroups } from "./key-groups.tsx";

export function JobDialog() {
  const job = useJob();
  if (job === null) return null;
  // Escape closes the dialog and stops the work. The report then needs a new dialog.
  return job.state === "running" ? (
    <Running key="running" job={job} />
  ) : (
    <Report key="report" job={job} />
  );
}

function Running({ job }: { readonly job: Job }) {
  const { title, done, total } = job;
  return (
    <Dialog title={title} isWide onClose={stopJob}>
      <p role="status">{progressText(job)}. Keep this tab open.</p>
      <Share part={done} of={total} />
      <OutageNote />
      <div class="actions">
        <button type="button" onClick={stopJob}>
          Stop
        </button>
      </div>
    </Dialog>
  );
}

function summaryOf(job: Job): string {
  const { state, verb, done, total, transactions, isInDoubt } = job;
  const part = progressText(job);
  if (state === "stopped") return `Stopped: ${part}.`;
  if (state === "failed") return isInDoubt ? `Interrupted: at least ${part}.` : `Failed: ${part}.`;
  const count = done === total ? `${countOf(done, "key")} ${verb}` : part;
  return `${count} in ${countOf(transactions, "transaction")}.`;
}

function Report({ job }: { readonly job: Job }) {
  const { title, state, error, skipped, note, advice, done, total } = job;
  return (
    <Dialog title={title} isWide onClose={dismissJob}>
      <p role="status">
        <strong>{summaryOf(job)}</strong>
      </p>
      {error !== undefined && <ProblemNote text={error} />}
      {state === "failed" && job.isInDoubt && (
        <p>The last transaction may have been applied without being confirmed.</p>
      )}
      {state !== "complete" && done < total && <p>{advice}</p>}
      <KeyGroups groups={skipped} />
      {note !== undefined && <p class="caution">{note}</p>}
      <div class="actions">
        <button type="button" onClick={dismissJob}>
          Close
        </button>
      </div>
    </Dialog>
  );
}
