/** Shows earlier states, and how to restore them. */
import type { ArchiveOverview } from "../../../api/answers/index.ts";
import { Shown } from "../parts/states.tsx";
import { type Cluster, useCluster } from "../state/cluster.ts";
import { getJson } from "../state/requests.ts";
import { useIsRestricted } from "../state/status.ts";
import { useData } from "../state/use-data.ts";
import { countText } from "../text/format.ts";
import { Command } from "./command.tsx";
import { Copy } from "./copy.tsx";
import { Moments } from "./moments.tsx";

const EVERY_MS = 60_000;

export function Archive() {
  return (
    <div class="page">
      <h1>Archive</h1>
      <Moments />
      <section>
        <h2>Restore the cluster</h2>
        {useIsRestricted() ? (
          <p class="empty">The archive requires the root role.</p>
        ) : (
          <WholeCluster />
        )}
      </section>
    </div>
  );
}

function WholeCluster() {
  return (
    <Shown of={useCluster()} name="the archive">
      {(cluster) => (
        <>
          <LastRestore cluster={cluster} />
          {cluster.archive === undefined ? <NoArchive /> : <Content />}
        </>
      )}
    </Shown>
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

function Content() {
  const read = (signal: AbortSignal) => getJson<ArchiveOverview>("/archive", signal);
  return (
    <Shown of={useData("archive", read, EVERY_MS)} name="the archive">
      {(archive) => <Copy archive={archive} />}
    </Shown>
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
      <Command
        purpose="This command restores the running cluster from a snapshot:"
        text="cairn ctl restore --snapshot FILE"
      />
    </>
  );
}
