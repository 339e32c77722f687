import { Share } from "../parts/share.tsx";
import { Shown } from "../parts/states.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { type Cluster, type Member, useCluster } from "../state/cluster.ts";
import { useConnection } from "../state/status.ts";
import { latencyText, rounded } from "../text/format.ts";

/** Lists the members, the busiest first, because each has the details only of its own requests. */
export function MemberLoads() {
  const { status } = useConnection();
  const busiestFirst = (members: readonly Member[]) =>
    members.toSorted((a, b) => rateOf(b) - rateOf(a));
  return (
    <section>
      <h2>Members</h2>
      <Shown of={useCluster()} name="the members">
        {(cluster) => (
          <Table
            rows={busiestFirst(cluster.members)}
            columns={columnsOf(cluster, status?.memberId)}
            empty=""
          />
        )}
      </Shown>
    </section>
  );
}

function rateOf({ load }: Member): number {
  return load?.requestsPerSecond ?? 0;
}

function columnsOf({ load: all }: Cluster, ownId: string | undefined): Column<Member>[] {
  const nameOf = ({ id, name, endpoint }: Member) => {
    if (id === ownId)
      return (
        <>
          {name} <small>shown below</small>
        </>
      );
    if (!/^https?:\/\//.test(endpoint)) return name || id;
    return (
      <a href={`${endpoint}/console/load`} target="_blank" rel="noreferrer">
        {name}
      </a>
    );
  };
  return [
    { name: "Member", cell: nameOf },
    {
      name: "Requests/s",
      isNumber: true,
      cell: ({ load }) => (load ? rounded(load.requestsPerSecond) : "unknown"),
    },
    { name: "p99 latency", isNumber: true, cell: ({ load }) => latencyText(load?.p99Ms ?? 0) },
    {
      name: "Share",
      isWide: true,
      isMinor: true,
      cell: (member) => <Share part={rateOf(member)} of={all.requestsPerSecond} />,
    },
  ];
}
