// Tests data directories of etcd 3.6 and 3.7, which are generated in their formats, so that neither
// program is needed. Both versions log the cluster's version, the names of members and the end of a
// downgrade as separate requests. Version 3.7 also omits zero fields, and its database names its
// own version.
import { expect, test } from "bun:test";
import { ProtoWriter } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { LogFileWriter, RecordType } from "../../migrate/log-record.ts";
import { takeOverEtcd } from "../../storage/start/take-over.ts";
import { MemberWorld } from "../testing/member-world.ts";

const MEMBER = 0x8e9e05c52164694dn;
const LEARNER = 5n;
const CLUSTER = 9n;
const WAL = "/data/member/wal";
const SNAPSHOTS = "/data/member/snap";

type Field = readonly [number: number, value: number | bigint | string | Uint8Array];

/** Returns a writer that writes fields with the value zero or omits them. */
function writerOf(leavesZerosOut: boolean) {
  return (...fields: readonly Field[]): Uint8Array => {
    const writer = new ProtoWriter();
    for (const [number, value] of fields) {
      if (typeof value === "string") writer.stringField(number * 8 + 2, value);
      else if (value instanceof Uint8Array) writer.bytesField(number * 8 + 2, value);
      else if (!leavesZerosOut || BigInt(value) !== 0n) {
        writer.varint32(number * 8);
        writer.bigInt64(BigInt.asIntN(64, BigInt(value)));
      }
    }
    return writer.finish();
  };
}

function logOf(version: string, leavesZerosOut: boolean): Uint8Array {
  const message = writerOf(leavesZerosOut);
  const request = (field: number, body: Uint8Array) =>
    message([100, message([1, 77])], [field, body]);
  const add = (id: bigint, more: string) =>
    message([1, 0], [2, more === "" ? 0 : 3], [3, id], [4, `{"id":${id},${more}${peersOf(id)}}`]);
  const attributes = message([1, "one"], [2, "http://old:2379"]);
  const entries: readonly (readonly [type: number, data: Uint8Array | null])[] = [
    [1, add(MEMBER, "")],
    [0, null],
    [0, request(1301, message([1, MEMBER], [2, attributes]))],
    [0, request(1300, message([1, version]))],
    [0, request(4, message([1, "a"], [2, "1"]))],
    [0, request(1302, message([1, 0]))],
    [1, add(LEARNER, '"isLearner":true,')],
  ];
  const writer = new LogFileWriter();
  writer.add(RecordType.metadata, message([1, MEMBER], [2, CLUSTER]));
  writer.add(RecordType.snapshot, message([1, 0], [2, 0]));
  for (const [i, [type, data]] of entries.entries()) {
    const content: Field[] = data === null ? [] : [[4, data]];
    writer.add(RecordType.entry, message([1, type], [2, 1], [3, i + 1], ...content));
  }
  writer.add(RecordType.state, message([1, 1], [2, 0], [3, entries.length]));
  return writer.take();
}

function peersOf(id: bigint): string {
  return `"peerURLs":["http://member-${id}:2380"]`;
}

test.each([
  ["3.6.0", false],
  ["3.7.0", true],
])("what etcd %s leaves goes on as a member of cairn", async (version, leavesZerosOut) => {
  const world = new MemberWorld();
  const { disk } = world;
  for (const directory of [WAL, SNAPSHOTS]) disk.makeDirectory(directory);
  const log = disk.open(`${WAL}/0000000000000000-0000000000000000.wal`, { create: true });
  const bytes = logOf(version, leavesZerosOut);
  log.writeAt(bytes, 0, bytes.length, 0);
  log.close();
  const database = openTestDatabase(disk, `${SNAPSHOTS}/db`);
  database.put("meta", utf8("storageVersion"), utf8(version));
  database.put("cluster", utf8("downgrade"), utf8('{"target-version":"","enabled":false}'));
  database.commitNow();
  database.close();

  await takeOverEtcd(world.options());
  world.start();
  expect([world.ready, world.get("a")]).toEqual([true, "1"]);
  const { memberId, clusterId, state } = world.member;
  expect([memberId, clusterId]).toEqual([MEMBER, CLUSTER]);
  const members = state.membership.members().map(({ id, name, isLearner }) => {
    return [id, name, isLearner];
  });
  expect(members).toEqual([
    [LEARNER, "", true],
    [MEMBER, "one", false],
  ]);
  world.stop();
});
