/** Shows earlier states, and how to restore them. */
import type { MemberStatus } from "../../../api/answers/index.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { Findings } from "../overview/findings.tsx";
import { Command } from "../parts/command.tsx";
import { Shown } from "../parts/states.tsx";
import { ARCHIVE_EVERY_MS, readArchive } from "../state/archive.ts";
import { type Cluster, useCluster } from "../state/cluster.ts";
import { useMay } from "../state/permissions.ts";
import { useConnection } from "../state/status.ts";
import { useData } from "../state/use-data.ts";
import { countText, spanText } from "../text/format.ts";
import { Copy } from "./copy.tsx";
import { LiveRestore } from "./live-restore.tsx";
import { Moments } from "./moments.tsx";

/** A healthy archive has uploaded a write within this time. */
const LAG_SECONDS_MAX = 10;

export function Archive() {
  return (
    <div class="page">
      <h1>Archive</h1>
      <Moments />
      <section class="content">
        <h2>Restore the cluster</h2>
        {useMay()("administer") ? (
          <WholeCluster />
        ) : (
          <p class="empty">The archive requires the root role.</p>
        )}
      </section>
    </div>
  );
}

function WholeCluster() {
  const loaded = useCluster();
  const { state, status } = useConnection();
  const isCurrent = state === "connected" && loaded.freshness.state === "current";
  const isStarting =
    status?.isCatchingUp || (status?.hasLeader === false && loaded.problem?.isPassing);
  if (state === "connected" && isStarting) return <WithoutCluster status={status} />;
  return (
    <Shown of={loaded} name="the archive">
      {(cluster) => (
        <>
          <LastRestore cluster={cluster} />
          <Findings findings={findingsOf(cluster)} archive={cluster.archive?.address} />
          {cluster.archive === undefined ? (
            <NoArchive />
          ) : (
            <Content cluster={cluster} lagSeconds={isCurrent ? cluster.archive.lagSeconds : null} />
          )}
        </>
      )}
    </Shown>
  );
}

/** A member that waits for a quorum serves only its status, which names the archive to root. */
function WithoutCluster({ status: { name, archive, isRoot } }: { readonly status: MemberStatus }) {
  if (isRoot && archive === undefined) return <NoArchive />;
  const address = archive === undefined ? "URL" : shellWord(archive);
  return (
    <>
      <p>
        {name} cannot show the archive's contents until it has caught up with a quorum. These
        commands work without the cluster.
        {archive === undefined && " Replace URL with the value of the members' --archive."}
      </p>
      <Command
        purpose="This command lists the times that can be restored:"
        text={`cairn archive list ${address}`}
      />
      <Command
        purpose="This command restores the latest archived state into a new directory:"
        text={`cairn util restore --from ${address} --data-dir restored`}
      />
    </>
  );
}

function LastRestore({ cluster: { lastRestore } }: { readonly cluster: Cluster }) {
  if (lastRestore === undefined) return null;
  return (
    <p>
      This cluster was restored, which raised its revision from{" "}
      {countText(lastRestore.previousRevision)} to {countText(lastRestore.revision)} and compacted
      the earlier history.
    </p>
  );
}

function findingsOf({ findings }: Cluster): Cluster["findings"] {
  return findings.filter(({ check }) => check === "archive");
}

interface ContentProps {
  readonly cluster: Cluster;
  /** Null if it is unknown. */
  readonly lagSeconds: number | null;
}

/** The lag comes from the cluster, so it is shown even if the archive's store refuses or hangs. */
function Content({ cluster, lagSeconds }: ContentProps) {
  const hasFault = findingsOf(cluster).some(({ severity }) => severity === "fault");
  const isWell = lagSeconds !== null && lagSeconds <= LAG_SECONDS_MAX && !hasFault;
  // The archive's listing is refreshed less often than the cluster's revision.
  const archivedRevision = isWell && lagSeconds < 1 ? cluster.revision : 0;
  return (
    <>
      <Lag seconds={lagSeconds} />
      <Shown of={useData("archive", readArchive, ARCHIVE_EVERY_MS, isWell)} name="the archive">
        {(archive) => (
          <Copy archive={archive} isWell={isWell} archivedRevision={archivedRevision} />
        )}
      </Shown>
    </>
  );
}

function Lag({ seconds }: { readonly seconds: number | null }) {
  if (seconds === null) {
    return (
      <p class="caution" role="status">
        <strong>It is unknown whether the latest writes are archived,</strong> because no leader
        reports that now. Keep the members' data directories, which may have writes that the archive
        lacks.
      </p>
    );
  }
  const isBehind = seconds > LAG_SECONDS_MAX;
  return (
    <p class={isBehind ? "caution" : "note"} role="status">
      {isBehind && <strong>The archive is behind. </strong>}
      {seconds < 1
        ? "No write is waiting to be archived."
        : `Writes from the last ${spanText(seconds)} are waiting to be archived.`}
    </p>
  );
}

function NoArchive() {
  return (
    <>
      <p>This cluster has no archive. If all of its machines are lost, so are the keys.</p>
      <p class="note">
        Start the members with <code>--archive s3://bucket/prefix</code> or{" "}
        <code>--archive file:///directory</code> to enable point-in-time recovery.
      </p>
      <LiveRestore
        purpose="This command restores the running cluster from a snapshot:"
        text="cairn ctl restore --snapshot FILE"
      />
    </>
  );
}
