import {
  ARCHIVE_EVERY_MS,
  contains,
  nextStart,
  type Range,
  readArchive,
} from "../state/archive.ts";
import { useCluster } from "../state/cluster.ts";
import { pastCommand, runnableByRoot, undeleteCommand } from "../state/commands.ts";
import type { KeyName } from "../state/key-name.ts";
import { readLatestChange } from "../state/keys.ts";
import { useMay } from "../state/permissions.ts";
import { useData } from "../state/use-data.ts";
import { countText, exactTime } from "../text/format.ts";
import { Command } from "./command.tsx";
import { prefixAddress } from "./key-link.tsx";
import { Shown } from "./states.tsx";

const COMPACTION_EVERY_MS = 5000;

interface CompactedProps {
  readonly prefix: KeyName;
  /** Time or revision. */
  readonly at: string | number;
}

/** Offers the earliest state that the cluster has, and explains how to restore keys from the archive. */
export function Compacted(props: CompactedProps) {
  return (
    <div class="caution content" role="status">
      <p>The cluster's history does not reach back that far: it was compacted, or began later.</p>
      <OldestRevision prefix={props.prefix} />
      {useMay()("administer") ? <ForRoot {...props} /> : <ForOthers {...props} />}
    </div>
  );
}

function OldestRevision({ prefix }: { readonly prefix: KeyName }) {
  // The history of any key names the latest compaction, and a key's name cannot be empty.
  const read = (signal: AbortSignal) => readLatestChange(prefix || "%00", signal);
  return (
    <Shown of={useData(prefix, read, COMPACTION_EVERY_MS)} name="the oldest revision">
      {({ compacted }) =>
        compacted > 0 && (
          <p>
            The oldest revision that is left is {countText(compacted)}. Keys that it has can be
            restored here.{" "}
            <a href={prefixAddress(prefix, { revision: String(compacted) })}>
              Show changes since revision {countText(compacted)}
            </a>
          </p>
        )
      }
    </Shown>
  );
}

function ForRoot(props: CompactedProps) {
  return (
    <Shown of={useCluster()} name="the archive">
      {({ archive }) =>
        archive === undefined ? (
          <p>The cluster has no archive, so only a snapshot can have an earlier state.</p>
        ) : (
          <FromArchive {...props} />
        )
      }
    </Shown>
  );
}

function FromArchive({ prefix, at }: CompactedProps) {
  const archive = useData(`${at}`, readArchive, ARCHIVE_EVERY_MS);
  const command = (
    <Command
      purpose="This command finds the keys that were deleted since in the archive. Add --yes to restore them:"
      text={undeleteCommand(prefix, at)}
    />
  );
  return (
    <>
      <Shown of={archive} name="the archive">
        {({ timelines }) => {
          const ranges = timelines.flatMap(({ ranges }) => ranges);
          if (ranges.some((range) => contains(range, at))) return command;
          return <NotArchived prefix={prefix} next={nextStart(ranges, at)} />;
        }}
      </Shown>
      {/* The command uses its own credentials, so it may work although the member cannot read the archive. */}
      {archive.data === undefined && archive.problem !== undefined && command}
    </>
  );
}

interface NotArchivedProps {
  readonly prefix: KeyName;
  /** Earliest later point that the archive has. */
  readonly next: Range["from"] | undefined;
}

function NotArchived({ prefix, next }: NotArchivedProps) {
  const refusal = "The archive does not contain that point either";
  if (next === undefined) return <p>{refusal}, so only a snapshot can have that state.</p>;
  const { time, revision } = next;
  const start = `${refusal}. The earliest one after it is ${exactTime(new Date(time))}`;
  if (revision <= 1) {
    return <p>{start}, when the store was empty. Choose a later time at which the keys existed.</p>;
  }
  return (
    <Command
      purpose={`${start} (revision ${countText(revision)}). This command finds the keys that were deleted since then:`}
      text={undeleteCommand(prefix, revision)}
    />
  );
}

/** Only root learns where the archive is, so the command would fail for other users. */
function ForOthers({ prefix, at }: CompactedProps) {
  return (
    <Command
      purpose="If the cluster has an archive, ask a user with the root role to find the deleted keys with this command:"
      text={runnableByRoot(undeleteCommand(prefix, at))}
    />
  );
}

interface ArchivedKeyProps {
  readonly name: KeyName;
  /** Undefined for the key's history. */
  readonly revision?: number;
}

/** Explains how to search the archive for what a compaction has removed from a key. */
export function ArchivedKey(props: ArchivedKeyProps) {
  if (useMay()("administer")) return <ArchiveSearch {...props} />;
  return (
    <p class="note">
      If the cluster has an archive, a user with the root role can search it for compacted values.
    </p>
  );
}

function ArchiveSearch({ name, revision }: ArchivedKeyProps) {
  const archive = useCluster().data?.archive;
  if (archive === undefined) return null;
  return (
    <Command
      purpose={`This command searches the archive for ${revision === undefined ? "earlier revisions" : "that value"}:`}
      text={pastCommand(archive.address, name, revision)}
    />
  );
}
