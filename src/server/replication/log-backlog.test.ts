// The entries that a member holds in memory stay within the log's share of the memory limit.
import { describe, expect, mock, test } from "bun:test";
import { decodeTxnRequest, encoded, encodePutRequest, encodeTxnRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { ENTRY_COMMAND } from "../../raft/index.ts";
import { CommandKind, encodeCommand } from "../../state/machine/index.ts";
import { WriteAheadLog } from "../../wal/index.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { newTestCall } from "../testing/test-call.ts";
import { Member } from "../wiring/member.ts";
import { openFiles } from "../wiring/member-state.ts";
import { LogBacklog } from "./log-backlog.ts";
import { logLimits } from "./log-limits.ts";

const memoryLimitBytes = 96 << 20;
const memory = { residentBytes: () => 0, collect() {} };
const { backlogBytes } = logLimits(memoryLimitBytes);
const VALUE = "v".repeat(250_000);

test("entries that write nothing do not pile up in memory", () => {
  const world = new MemberWorld({ memoryLimitBytes, memory }).start();
  const request = encoded(encodeTxnRequest, {
    compare: [{ key: utf8("missing"), target: 0, result: 0, version: 7 }],
    success: [{ request_put: { key: utf8("key"), value: utf8(VALUE) } }],
  });
  for (let i = 0; i < 60; i++) {
    const call = newTestCall();
    world.member.services.kv.txn(decodeTxnRequest(request), call);
    world.run();
    expect(call.error).toBeNull();
    expect(world.member.node.storage.bytes).toBeLessThan(backlogBytes);
  }
  world.stop();
});

test.each([
  [false, 4e6, true],
  [false, 4e9, false],
  [true, 4e6, true],
])("with isLeader %p and %d free bytes, a small backlog is full: %p", (isLeader, free, isFull) => {
  const node = {
    isLeader: () => isLeader,
    backlogBytes: () => 1e6,
    appliedIndex: () => 1,
    raft: { setFull() {} },
    storage: { bytesAfter: () => 0 },
  };
  let commits = 0;
  const limits = { memoryLimitBytes: () => Infinity, freeDiskBytes: () => free };
  const backlog = new LogBacklog({
    ...limits,
    node,
    diskHoldsEntries: () => false,
    commit: () => commits++,
  });
  backlog.update();
  expect([backlog.isFull, backlog.isMemoryFull, commits]).toEqual([isFull, false, +isFull]);
});

test("a start with a long unapplied log holds only a part of it in memory", () => {
  const world = new MemberWorld({ memoryLimitBytes, memory }).start();
  const { lastIndex, term, vote } = world.member.node.raft.status();
  const { disk, walDirectory } = world.options();
  world.stop();
  const { log } = WriteAheadLog.open({ disk, directory: walDirectory }, lastIndex);
  for (let i = 1; i <= 100; i++) {
    const put = encoded(encodePutRequest, { key: utf8(`key${i}`), value: utf8(VALUE) });
    const data = encodeCommand(CommandKind.put, 0, 0, "", 0, put);
    const entry = {
      term: term + Math.floor(i / 30),
      index: lastIndex + i,
      kind: ENTRY_COMMAND,
      data,
    };
    log.append([entry], { term: entry.term, vote, commit: entry.index - 1 });
    log.flush(() => {});
    world.run();
  }
  log.close();
  const options = world.options();
  world.member = new Member(options, openFiles(options));
  const { node } = world.member;
  expect(node.storage.bytes).toBeLessThan(backlogBytes / 2);
  const terms = [0, 29, 30, 60, 100].map((i) => node.storage.termAt(lastIndex + i) - term);
  expect(terms).toEqual([0, 0, 1, 2, 3]);
  world.member.start(() => {});
  world.run(2000);
  for (let i = 1; i <= 100; i++) expect(world.get(`key${i}`)?.length).toBe(VALUE.length);
  expect(world.member.state.store.revision()).toBe(101);
  world.stop();
});

function newBacklog(freeBytes, holdsEntries = false) {
  const facts = { bytes: 0, unapplied: 0 };
  const commits = [];
  const node = {
    backlogBytes: () => facts.bytes,
    appliedIndex: () => 1,
    raft: { setFull: mock() },
    storage: { bytesAfter: () => facts.unapplied },
  };
  const backlog = new LogBacklog({
    node,
    memoryLimitBytes: () => memoryLimitBytes,
    freeDiskBytes: () => freeBytes,
    diskHoldsEntries: () => holdsEntries,
    commit: (done) => commits.push(done),
  });
  const update = (bytes, unapplied = 0) => {
    Object.assign(facts, { bytes, unapplied });
    backlog.update();
    expect(node.raft.setFull).toHaveBeenLastCalledWith(backlog.isFull);
    return ["isFull", "isMemoryFull", "awaitsDisk"].filter((name) => backlog[name]);
  };
  return { backlog, commits, update };
}

describe.each([
  ["the memory", Infinity, backlogBytes, ["isFull", "isMemoryFull"]],
  ["an eighth of the free disk", 4 * backlogBytes, backlogBytes / 2, ["isFull", "awaitsDisk"]],
  ["the minimum on a full disk", 0, 256 * 1024, ["isFull", "awaitsDisk"]],
])("a backlog that is limited by %s", (_, freeBytes, limit, full) => {
  test("is full above the limit, until it is down to half", () => {
    const { update } = newBacklog(freeBytes);
    const sizes = [limit, limit + 1, limit / 2 + 1, limit / 2, limit];
    expect(sizes.map((bytes) => update(bytes))).toEqual([[], full, full, [], []]);
  });

  test("starts one commit at a time once a quarter of the limit is applied", () => {
    const { update, commits } = newBacklog(freeBytes);
    const commitsAfter = (unapplied) => {
      update(limit / 4, unapplied);
      return commits.length;
    };
    expect([1, 0, 0].map(commitsAfter)).toEqual([0, 1, 1]);
    commits[0]();
    expect(commitsAfter(0)).toBe(2);
  });
});

test("an empty backlog is full while the disk holds entries back", () => {
  const { update } = newBacklog(Infinity, true);
  expect(update(0)).toEqual(["isFull", "awaitsDisk"]);
});
