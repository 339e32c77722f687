import { expect, test } from "bun:test";
import { divergedIdsOf } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { silentLogger } from "../../io/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { Member } from "../../state/cluster/index.ts";
import { EntryChain, TermMarks } from "../../state/machine/index.ts";
import { DivergenceRecords } from "../../storage/install/divergence-records.ts";
import { PeerRequests } from "../requests/peer-requests.ts";
import { DivergenceWatch } from "./divergence-watch.ts";

/** Starts members 1, 2 and 3, which have applied three entries. The last one is different on member 3. */
function divergedCluster(last = "odd") {
  const sizes: number[] = [];
  const clock = new SimClock();
  const ids = new Set([1n, 2n, 3n]);
  const membership = {
    members: () => [...ids].map((id) => ({ id }) as Member),
    member: (id: bigint) => (ids.has(id) ? ({ id } as Member) : undefined),
  };
  const routes = new Map([...ids].map((id) => [id, new PeerRequests()]));
  const start = (memberId: bigint, entry: string) => {
    const [disk, chain] = [new FaultDisk(), new EntryChain()];
    disk.makeDirectory("/data/member");
    for (const directory of ["/", "/data"]) disk.syncDirectory(directory);
    chain.reset({ start: 0, index: 0, hash: 0 }, TermMarks.beginningAt(0, 0, 1), 1);
    chain.add(1, 1, null, 1);
    chain.add(2, 1, utf8("first"), 2);
    chain.add(3, 1, utf8(entry), 3);
    const watch = new DivergenceWatch({
      chain,
      records: new DivergenceRecords(disk, "/data"),
      membership,
      memberId,
      transport: {
        request: (to, name, body, _ms, done) => {
          sizes.push(body.length);
          routes.get(to)!.handle(memberId, name, body, done);
        },
      },
      peerRequests: routes.get(memberId)!,
      clock,
      logger: silentLogger,
    });
    watch.start();
    return { disk, chain, watch };
  };
  const members = [start(1n, "usual"), start(2n, "usual"), start(3n, last)] as const;
  clock.advance(1000);
  const reports = () => members.map(({ watch }) => divergedIdsOf([watch.statusError() ?? ""]));
  return { clock, ids, members, reports, sizes };
}

test("both sides name each other, and the majority does not outvote the third member", () => {
  expect(divergedCluster().reports()).toEqual([[3n], [3n], [1n, 2n]]);
});

test("only a member whose side has no quorum rejects requests", () => {
  const { clock, ids, members } = divergedCluster();
  const rejecting = () => members.map(({ watch }) => watch.rejection !== null);
  expect(rejecting()).toEqual([false, false, true]);
  ids.delete(2n);
  clock.advance(1000);
  expect(rejecting()[0]).toBe(true);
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
  // Now the only common mark is that of index 2.
  for (const index of [4, 5]) members[2].chain.add(index, 1, null, 3);
  clock.advance(1000);
  expect(reports()).toEqual([[3n], [3n], [1n, 2n]]);
  // A restore of the running cluster gives all members the same data, and begins a new chain.
  for (const { chain } of members)
    chain.reset({ start: 6, index: 6, hash: 0 }, TermMarks.beginningAt(6, 1, 9), 9);
  clock.advance(1000);
  expect(reports()).toEqual([[], [], []]);
});

function elect(members, lastTerm, command) {
  for (const { chain } of members) {
    for (let term = chain.terms.term + 1; term <= lastTerm; term++) {
      chain.add(2 * term, term, null, term + 1);
      chain.add(2 * term + 1, term, utf8(command), term + 2);
    }
  }
}

test("a summary fits into a small packet, unless the peer may have returned with other data", () => {
  const { clock, members, sizes } = divergedCluster("usual");
  const { watch } = members[0];
  elect(members, 30, "usual");
  clock.advance(1000);
  watch.sendSummary(2n);
  expect(Math.max(...sizes)).toBeLessThan(1000);
  watch.onDown(2n);
  watch.sendSummary(2n);
  members[2].watch.stop();
  const afterExit = sizes.at(-1);
  clock.advance(3000);
  watch.sendSummary(3n);
  expect([afterExit, sizes.at(-1)]).toEqual(Array(2).fill(members[0].chain.summary().length));
});

test("periodic summaries reveal a divergence to a member that is many terms behind", () => {
  const { clock, members, reports } = divergedCluster("usual");
  elect(members.slice(0, 2), 20, "usual");
  elect(members.slice(2), 2, "odd");
  clock.advance(1000);
  expect(reports()).toEqual([[3n], [3n], [1n, 2n]]);
});
