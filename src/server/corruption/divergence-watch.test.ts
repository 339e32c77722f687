import { expect, test } from "bun:test";
import { divergedIdsOf } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { silentLogger } from "../../io/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { Member } from "../../state/cluster/index.ts";
import { EntryChain } from "../../state/machine/index.ts";
import { PeerRequests } from "../requests/peer-requests.ts";
import { FakeNode } from "../testing/fake-node.ts";
import { DivergenceRecords } from "./divergence-records.ts";
import { DivergenceWatch } from "./divergence-watch.ts";

/** Starts members 1, 2 and 3, which have applied one entry each. Member 3 has applied another one than the rest. */
function divergedCluster() {
  const clock = new SimClock();
  const ids = new Set([1n, 2n, 3n]);
  const membership = {
    members: () => [...ids].map((id) => ({ id }) as Member),
    member: (id: bigint) => (ids.has(id) ? ({ id } as Member) : undefined),
  };
  const routes = new Map([...ids].map((id) => [id, new PeerRequests()]));
  const start = (memberId: bigint, entry: string) => {
    const [disk, chain, node] = [new FaultDisk(), new EntryChain(), new FakeNode(memberId)];
    disk.makeDirectory("/data/member");
    for (const directory of ["/", "/data"]) disk.syncDirectory(directory);
    chain.reset({ start: 0, index: 0, hash: 0 }, 1);
    chain.add(1, 1, utf8(entry), 2);
    const watch = new DivergenceWatch({
      chain,
      records: new DivergenceRecords(disk, "/data"),
      membership,
      memberId,
      node,
      transport: {
        request: (to, name, body, _ms, done) => routes.get(to)!.handle(memberId, name, body, done),
      },
      peerRequests: routes.get(memberId)!,
      clock,
      logger: silentLogger,
    });
    watch.start();
    return { disk, chain, node, watch };
  };
  const members = [start(1n, "usual"), start(2n, "usual"), start(3n, "odd")] as const;
  clock.advance(1000);
  const reports = () => members.map(({ watch }) => divergedIdsOf([watch.statusError() ?? ""]));
  return { clock, ids, members, reports };
}

test("both sides name each other, and the majority does not outvote the third member", () => {
  expect(divergedCluster().reports()).toEqual([[3n], [3n], [1n, 2n]]);
});

test("only the members that differ from the leader reject requests", () => {
  const { members } = divergedCluster();
  const rejecting = (term: number, leader: bigint) => {
    for (const { node } of members) node.become(term, leader);
    return members.map(({ watch }) => watch.rejection !== null);
  };
  expect(rejecting(1, 1n)).toEqual([false, false, true]);
  expect(rejecting(2, 3n)).toEqual([true, true, false]);
});

test("the record survives a power failure, and blocks a repair from the other side and from the archive", () => {
  const { disk } = divergedCluster().members[0];
  disk.crash(1);
  const records = new DivergenceRecords(disk, "/data");
  expect([2n, 3n, null].map((source) => records.repairObstacle(source) !== null)).toEqual([
    false,
    true,
    true,
  ]);
});

test("a data directory that is gone has no records", () => {
  expect(new DivergenceRecords(new FaultDisk(), "/data").peers()).toEqual([]);
});

test("the record ends when the other side has left the cluster", () => {
  const { clock, ids, members, reports } = divergedCluster();
  ids.delete(3n);
  clock.advance(2000);
  expect(reports().slice(0, 2)).toEqual([[], []]);
  expect(members[0].disk.list("/data/member")).toEqual([]);
});

test("a match from before the divergence resolves nothing, but a later one does", () => {
  const { clock, members, reports } = divergedCluster();
  // Now the only common mark is that of index 0.
  for (const index of [2, 3]) members[2].chain.add(index, 1, null, 2);
  clock.advance(1000);
  expect(reports()).toEqual([[3n], [3n], [1n, 2n]]);
  // A restore of the running cluster gives all members the same data, and begins a new chain.
  for (const { chain } of members) chain.reset({ start: 4, index: 4, hash: 0 }, 9);
  clock.advance(1000);
  expect(reports()).toEqual([[], [], []]);
});
