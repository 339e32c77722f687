/** Shows whether all is well: one sentence, then the members, then curves. */
import type { TopReport } from "../../../api/index.ts";
import { byteSizeText } from "../../../base/byte-size.ts";
import { Contents } from "../keys/contents.tsx";
import { Space } from "../load/space.tsx";
import { OutageBanner } from "../outage-banner.tsx";
import { Icon } from "../parts/icon.tsx";
import { Moment } from "../parts/moment.tsx";
import { List } from "../parts/paged-list.tsx";
import { Shown, StaleNote } from "../parts/states.tsx";
import type { Column } from "../parts/table.tsx";
import { type Certificate, type Cluster, useCluster } from "../state/cluster.ts";
import { useMay } from "../state/permissions.ts";
import { getJson } from "../state/requests.ts";
import { useConnection, useOutage } from "../state/status.ts";
import { useData } from "../state/use-data.ts";
import { countText } from "../text/format.ts";
import { failoverRiskOf } from "../text/outage.ts";
import { Curves } from "./curves.tsx";
import { Findings } from "./findings.tsx";
import { Members } from "./members.tsx";

export function Overview() {
  return (
    <div class="page overview">{useMay()("administer") ? <RootOverview /> : <UserOverview />}</div>
  );
}

function RootOverview() {
  const cluster = useCluster();
  const { state } = useConnection();
  const isCurrent = state === "connected" && cluster.freshness.state === "current";
  return (
    <>
      {state === "connected" && !isCurrent && <OutageBanner />}
      <Shown of={cluster} name="the state of the cluster">
        {(data) => <Health cluster={data} isCurrent={isCurrent} />}
      </Shown>
    </>
  );
}

/** Shows what a user without the root role may know: the member's own status, and the user's keys. */
function UserOverview() {
  const { status, state } = useConnection();
  const outage = useOutage();
  const risk = status && outage === null ? failoverRiskOf(status) : null;
  const summary =
    outage?.consequence ?? `Member ${status?.name} has a leader and reports no alarms.`;
  return (
    <>
      <Verdict
        isCurrent={state === "connected"}
        isWell={outage === null}
        hasRisk={risk !== null}
        summary={summary}
      />
      {risk !== null && state === "connected" && <p>{risk}</p>}
      {outage !== null && state === "connected" && <p>{outage.cause}</p>}
      {status?.user && (
        <p class="note">
          You are logged in as <strong>{status.user}</strong>. Details about members, load and users
          require the root role.
        </p>
      )}
      <h2>Your keys</h2>
      <StaleNote />
      <Contents prefix="" />
    </>
  );
}

interface VerdictProps {
  /** False if the state could not be refreshed. */
  readonly isCurrent: boolean;
  readonly isWell: boolean;
  /** Whether there is a warning, although the cluster works. */
  readonly hasRisk: boolean;
  readonly summary: string;
}

function Verdict({ isCurrent, isWell, hasRisk, summary }: VerdictProps) {
  if (!isCurrent) return <h1>The current state is unknown. This is the last known state.</h1>;
  const state = !isWell ? "unwell" : hasRisk ? "at-risk" : "well";
  return (
    <header class={`verdict ${state}`}>
      <Icon name={state === "well" ? "well" : "warning"} />
      <h1>{summary}</h1>
    </header>
  );
}

interface HealthProps {
  readonly cluster: Cluster;
  readonly isCurrent: boolean;
}

function Health({ cluster, isCurrent }: HealthProps) {
  const { isWell, summary, findings, members, keys, revision, quotaBytes, certificates } = cluster;
  // The rest of the summary repeats the findings. A period within parentheses does not end the sentence.
  const headline = summary.split(/(?<=\.) (?![^(]*\))/, 1)[0]!;
  const bytes = Math.max(...members.map(({ dbInUseBytes = 0 }) => dbInUseBytes));
  const quota = quotaBytes === null ? "" : ` of ${byteSizeText(quotaBytes)}`;
  return (
    <>
      <Verdict
        isCurrent={isCurrent}
        isWell={isWell}
        hasRisk={findings.length > 0}
        summary={headline}
      />
      {isCurrent && cluster.canFailOver && (
        <p>Either member can continue alone, because both can use the witness.</p>
      )}
      {isCurrent && findings.length > 0 && (
        <Findings findings={findings} archive={cluster.archive?.address} headline={headline} />
      )}
      <dl class="facts">
        <Fact name="Keys" value={countText(keys)} />
        <Fact name="Data in use" value={byteSizeText(bytes) + quota} />
        <Fact name="Revision" value={countText(revision)} />
        {cluster.lastRestore && (
          <Fact name="Restored at revision" value={countText(cluster.lastRestore.revision)} />
        )}
      </dl>
      <Members cluster={cluster} />
      <Curves load={cluster.load} />
      {useMay()("monitor") && <Largest />}
      {certificates.length > 0 && (
        <List
          title="Certificates"
          noun="certificate"
          field="certificates"
          textOf={({ name, member }) => `${name} ${member}`}
          rows={certificates}
          columns={CERTIFICATE_COLUMNS}
          empty=""
        />
      )}
    </>
  );
}

const SPACE_EVERY_MS = 10_000;
const PREFIXES_SHOWN = 5;

function Largest() {
  const read = (signal: AbortSignal) => getJson<TopReport>("/debug/top", signal);
  const { data } = useData("load", read, SPACE_EVERY_MS);
  return data === undefined ? null : (
    <Space
      space={data.space}
      unattributedBytes={data.unattributedBytes}
      pageRows={PREFIXES_SHOWN}
    />
  );
}

function Fact({ name, value }: { readonly name: string; readonly value: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}

const CERTIFICATE_COLUMNS: readonly Column<Certificate>[] = [
  { name: "Certificate", cell: ({ name }) => name },
  { name: "Member", cell: ({ member }) => member },
  { name: "Expires", cell: ({ expires }) => <Moment time={expires} /> },
];
