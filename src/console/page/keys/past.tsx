/** Shows the changes below a prefix since an earlier state, and restores it. */
import { useState } from "hono/jsx/dom";
import { Compacted } from "../parts/compacted.tsx";
import { keyAddress, NameText } from "../parts/key-link.tsx";
import { List, matchingRows } from "../parts/paged-list.tsx";
import { Shown } from "../parts/states.tsx";
import type { Column } from "../parts/table.tsx";
import { useAddress } from "../state/address.ts";
import { type KeyName, textOfName } from "../state/key-name.ts";
import { type ChangeSince, changesSince } from "../state/past.ts";
import { useMay } from "../state/permissions.ts";
import { useData } from "../state/use-data.ts";
import { useWrites } from "../state/writes.ts";
import { countOf, countText, exactTime } from "../text/format.ts";
import { PrefixRestoreDialog } from "./restore-dialog.tsx";

interface PastProps {
  readonly prefix: KeyName;
  readonly revision: number;
}

export function Past({ prefix, revision }: PastProps) {
  const read = (signal: AbortSignal) => changesSince(prefix, revision, signal);
  const past = useData(`${revision}`, read, 0, useWrites());
  const find = useAddress().fields.changes;
  if (past.problem?.isCompacted) return <Compacted prefix={prefix} at={revision} />;
  return (
    <Shown of={past} name="the changes">
      {(changes) => (
        <>
          <p>
            {changes.length === 0
              ? "Nothing has changed"
              : `${countOf(changes.length, "key")} changed`}{" "}
            since revision {countText(revision)}, as of {exactTime(new Date(past.loadedMs!))}.
          </p>
          {revision === 1 && (
            <p class="note">
              Revision 1 is the empty store, so there is nothing to restore. Any time before the
              cluster's first write leads here.
            </p>
          )}
          <WayBack
            prefix={prefix}
            changes={matchingRows(changes, searchedText, find)}
            revision={revision}
          />
          <List
            noun="key"
            field="changes"
            rows={changes}
            columns={columnsOf({ prefix, revision })}
            textOf={searchedText}
            empty=""
          />
        </>
      )}
    </Shown>
  );
}

function searchedText({ kind, name }: ChangeSince): string {
  return `${kind} ${textOfName(name)}`;
}

function columnsOf({ prefix, revision }: PastProps): Column<ChangeSince>[] {
  return [
    { name: "Change", cell: ({ kind }) => <span class={kind}>{kind}</span> },
    {
      name: "Key",
      cell: ({ name, kind }) => (
        <a href={keyAddress(name, kind === "created" ? {} : { revision: String(revision) })}>
          <NameText name={name.slice(prefix.length) || name} />
        </a>
      ),
    },
  ];
}

interface WayBackProps extends PastProps {
  readonly changes: readonly ChangeSince[];
}

/** Restores the listed keys that were changed or deleted, unless they have changed again. */
function WayBack({ prefix, changes, revision }: WayBackProps) {
  const [chosen, choose] = useState<readonly ChangeSince[] | null>(null);
  const lost = changes.filter(({ kind }) => kind !== "created");
  const isOffered = useMay()("change", prefix, true) && lost.length > 0;
  if (!isOffered && chosen === null) return null;
  return (
    <div class="actions">
      <button type="button" class="main" onClick={() => choose(lost)}>
        Restore {countOf(lost.length, "key")}
      </button>
      <span class="note">New keys are kept.</span>
      {chosen !== null && (
        <PrefixRestoreDialog
          prefix={prefix}
          revision={revision}
          lost={chosen}
          onClose={() => choose(null)}
        />
      )}
    </div>
  );
}
