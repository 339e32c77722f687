/** Shows the cluster's archive: the moments that it can restore, and the command for one. */
import { useState } from "hono/jsx/dom";
import type { ArchiveOverview } from "../../../api/answers/index.ts";
import { byteSizeText } from "../../../base/byte-size.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { Command, InlineCommand } from "../parts/command.tsx";
import { Moment } from "../parts/moment.tsx";
import { contains, type Range, type Timeline } from "../state/archive.ts";
import { commandTime, countText, exactTime, spanText } from "../text/format.ts";
import { LiveRestore } from "./live-restore.tsx";

type Proof = NonNullable<Timeline["lastProof"]>;
type Mark = NonNullable<Timeline["oldest"]>;

interface CopyProps {
  readonly archive: ArchiveOverview;
  /** False if the archive lags or has a fault, or if its lag is unknown. */
  readonly isWell: boolean;
  /** Current revision if no write is waiting to be archived, and 0 otherwise. */
  readonly archivedRevision: number;
}

export function Copy({ archive: { address, timelines }, isWell, archivedRevision }: CopyProps) {
  const timeline = timelines.at(-1);
  if (timeline === undefined || timeline.ranges.length === 0 || timeline.newest === null) {
    return (
      <p class="caution">
        <strong>Nothing can be restored:</strong> <code>{address}</code> has no complete backup of
        this cluster. Either the first one has not finished, or the archive was deleted.
      </p>
    );
  }
  const { ranges, newest, bytes } = timeline;
  const oldest = ranges[0]!.from;
  const hasGap = ranges.some(({ to }) => to !== null);
  const latest = { ...newest, revision: Math.max(newest.revision, archivedRevision) };
  const rangeText = ({ from, to }: Range) => {
    const { time, revision } = to ?? newest;
    // Times are shown to the second, and the rounded ones must still be inside the range.
    const start = new Date(Math.ceil(Date.parse(from.time) / 1000) * 1000);
    const end = new Date(Math.max(start.getTime(), Date.parse(time)));
    return `from ${exactTime(start)} to ${exactTime(end)} (revision ${countText(revision)})`;
  };
  return (
    <>
      <p>
        <code>{address}</code>{" "}
        {isWell && !hasGap ? "can restore any point in time" : "has backups only"}{" "}
        {ranges.map(rangeText).join(", and ")}. It uses {byteSizeText(bytes)}.
      </p>
      {hasGap && (
        <p class="caution">
          <strong>Other times cannot be restored,</strong> because objects of the archive are
          missing or corrupt.
        </p>
      )}
      {oldest.revision > 1 && (
        <p>
          <strong>Nothing before revision {countText(oldest.revision)} is in this timeline.</strong>{" "}
          That history has expired, was lost with the archive's files, or was never archived here.
        </p>
      )}
      <p class="note">
        These times leave out only the damage that is known. To find all of it, run{" "}
        <InlineCommand text={`cairn archive verify ${shellWord(address)}`} />, which reads every
        object.
      </p>
      <LastProof timeline={timeline} />
      <Chooser address={address} timeline={timeline.name} ranges={ranges} newest={latest} />
    </>
  );
}

function LastProof({ timeline: { lastProof, lastGoodProof } }: { readonly timeline: Timeline }) {
  if (lastProof === null) return <p class="note">No restore test has run yet.</p>;
  if (lastProof.problem === null) return <GoodProof proof={lastProof} />;
  return (
    <>
      <p class="problem">
        The latest restore test failed <Moment time={lastProof.time} />: {lastProof.problem}
      </p>
      {lastGoodProof !== null && <GoodProof proof={lastGoodProof} />}
    </>
  );
}

function GoodProof({ proof: { time, revision, tookSeconds } }: { readonly proof: Proof }) {
  return (
    <p>
      A restore test passed <Moment time={time} />: revision {countText(revision)} was restored in{" "}
      {spanText(Math.max(1, tookSeconds))}.
    </p>
  );
}

interface ChooserProps {
  readonly address: string;
  readonly timeline: string;
  readonly ranges: readonly Range[];
  readonly newest: Mark;
}

function Chooser({ address, timeline, ranges, newest }: ChooserProps) {
  // The command accepts whole seconds, and none before the oldest moment.
  const first = Math.ceil(Date.parse(ranges[0]!.from.time) / 1000);
  const last = Math.ceil(Date.parse(newest.time) / 1000);
  const [chosen, setChosen] = useState<number | null>(null);
  const second = Math.min(chosen ?? last, last);
  const time = new Date(second * 1000);
  const at = commandTime(time);
  const isRestorable =
    chosen === null ? ranges.at(-1)!.to === null : ranges.some((range) => contains(range, at));
  const moment = chosen === null ? "" : ` --at ${at}`;
  const command = `cairn util restore --from ${shellWord(address)} --timeline ${timeline} --data-dir restored${moment}`;
  return (
    <div class="chooser">
      <label>
        <span>
          Point in time <strong>{chosen === null ? "latest" : exactTime(time)}</strong>
        </span>
        <input
          type="range"
          min={Math.min(first, last - 1)}
          max={last}
          value={second}
          disabled={first >= last}
          aria-valuetext={exactTime(time)}
          onInput={(event: Event) => setChosen(Number((event.target as HTMLInputElement).value))}
        />
      </label>
      <p class="scale">
        <small>{exactTime(new Date(first * 1000))}</small>
        <small>{exactTime(new Date(last * 1000))}</small>
      </p>
      {isRestorable ? (
        <>
          <LiveRestore
            purpose="This command rolls back every key of the running cluster, after a preview and a confirmation:"
            text={`cairn ctl restore --at ${chosen === null ? newest.revision : at}`}
          />
          <Command
            purpose="This command restores a copy without affecting the running cluster:"
            text={command}
          />
          <p class="note">
            If the members use <code>--archive-endpoint</code> or <code>--archive-key-file</code>,
            add the same flags to the commands that name the archive.
          </p>
        </>
      ) : (
        <p class="caution" role="status">
          This point cannot be restored. Choose one within the ranges above.
        </p>
      )}
    </div>
  );
}
