import { expect, spyOn, test } from "bun:test";
import { long } from "../../../../test/support/marks.ts";
import { latin1Bytes, latin1Text, rangeOfPrefix, utf8 } from "../../../base/bytes.ts";
import { SeededRandom } from "../../../io/testing/seeded-random.ts";
import { testSeed } from "../../../io/testing/test-seed.ts";
import { startControlMember } from "../testing/control-member.ts";
import { runScripted } from "../testing/run-scripted.ts";
import * as changes from "./key-changes.ts";
import * as past from "./past-state.ts";
import * as history from "./written-keys.ts";

const names = (count) => Array.from({ length: count }, (_, i) => `k${1000 + i}`);
const eventOf = (name, valueBytes = 0) => ({
  kv: { key: latin1Bytes(name), value: new Uint8Array(valueBytes) },
});

test.each([
  ["has a few changes", {}, ["a", "b", "\xff"]],
  ["is empty", { revisions: [9, 9], events: [] }, []],
  ["follows the compaction", { compactions: [5, 5] }, ["a", "b", "\xff"]],
  ["repeats a key", { events: Array(500).fill(eventOf("a")) }, ["a"]],
  ["has too many keys", { events: names(40).map((name) => eventOf(name)) }, null],
  ["has deleted many keys", { counts: [1000, 900] }, null],
  ["has too many events", { events: Array(1000).fill(eventOf("a")) }, null],
  ["has large values", { events: [eventOf("a", 64_000)] }, null],
  ["exceeds the memory", { counts: [1e9, 1e9], events: [eventOf("a", 64 << 20)] }, null],
  ["has too many revisions", { revisions: [5, 2000] }, null],
  ["is compared backwards", { revisions: [9, 8] }, null],
  ["belongs to a small range", { counts: [999, 999] }, null],
  ["belongs to a single key", { range: { key: utf8("a") } }, null],
  ["is compacted", { gap: { compacted: 7 } }, null],
  ["is compacted at its first revision meanwhile", { compactions: [0, 6] }, null],
  ["begins in an archive", { sessions: [null, {}] }, null],
  ["ends in an archive", { sessions: [{}, null] }, null],
  ["is that of etcd", { compactions: [null, 0] }, null],
])("a history that %s", async (_, scene, expected) => {
  const { revisions = [5, 9], counts = [990, 1000], sessions = [{}, {}], gap = null } = scene;
  const { events = ["b", "\xff", "a", "b"].map((name) => eventOf(name)) } = scene;
  const compactions = [...(scene.compactions ?? [0, 0])];
  using _known = spyOn(past, "knownPast").mockImplementation(async () => {
    const compact_revision = compactions.shift();
    return compact_revision === null ? null : { compact_revision };
  });
  using _replay = spyOn(changes, "replayEvents").mockImplementation(async (...args) => {
    for (const event of events) args.at(-1)(event);
    return gap;
  });
  const states = revisions.map((revision, i) => ({
    revision,
    liveSession: () => sessions[i],
    range: async ({ limit }) => ({ count: limit === 1 ? counts[i] : 0 }),
  }));
  const keys = await history.writtenKeys(...states, scene.range ?? rangeOfPrefix(utf8("")));
  expect(keys?.map(latin1Text) ?? null).toEqual(expected);
});

test("a comparison reads only the keys of the history, from all fragments of a revision", async () => {
  const header = { revision: 6 };
  const kvOf = (key) => ({ key: utf8(key), mod_revision: 6 });
  const { stdout, requests } = await runScripted("diff --prefix k --from=5 --keys-only", {
    RevisionAt: { header },
    Range: ({ key, range_end, revision }) => {
      const kvs = range_end || revision === 5 ? [] : [kvOf(key)];
      return { header, kvs, count: 5000 };
    },
    Watch({ create_request }, call) {
      if (!create_request?.fragment) return;
      call.send({ header, created: true });
      call.send({ header, events: [{ kv: kvOf("k2") }], fragment: true });
      call.send({ header, events: [{ kv: kvOf("k1") }] });
    },
  });
  expect(stdout).toMatch(/^.*k1\n.*k2\n$/);
  expect(requests.filter(({ limit }) => limit > 1)).toEqual([]);
});

long.test("the history and the scan give the same results", async () => {
  const random = new SeededRandom(testSeed);
  await using member = await startControlMember("--max-txn-ops=2000");
  const run = (line, input) => member.run(`cairn ${line}`, input);
  const write = async (line, input) => {
    const { code, stdout, stderr } = await run(`${line} -w json`, input);
    expect(code, stderr).toBe(0);
    return JSON.parse(stdout).header.revision;
  };
  const txn = (lines) => write("txn", `\n${lines.join("\n")}\n\n\n`);
  const lease = (await run("lease grant 3600")).stdout.split(" ")[1];
  const key = () =>
    `${random.pick(["k", "k", "other"])}${random.pick([1000, 2990]) + random.below(20)}`;
  const put = (name) => `put ${name} ${random.below(2)}`;
  const writes = [
    () => write(put(key())),
    () => write(`${put(key())} --ttl=1h`),
    () => write(`${put(key())} --lease=${lease}`),
    () => write(`del ${key()}`),
    () => write(`del --prefix ${key().slice(0, -1)}`),
    () => txn([...new Set([key(), key(), key()])].map(put)),
  ];
  const { writtenKeys } = history;
  let [scans, fromHistory] = [false, 0];
  using _ = spyOn(history, "writtenKeys").mockImplementation(async (...args) => {
    const keys = scans ? null : await writtenKeys(...args);
    if (keys !== null) fromHistory++;
    return keys;
  });
  const scanned = (line) => {
    scans = true;
    return run(line).finally(() => (scans = false));
  };
  const revisions = [await txn(names(2000).map(put))];
  for (let round = 0; round < 12; round++) {
    for (let i = 0; i < 5; i++) revisions.push(await random.pick(writes)());
    const [at, later] = [revisions.at(-4 - random.below(3)), revisions.at(-1 - random.below(3))];
    for (const line of [
      `diff --prefix k --from=${at} --to=${later}`,
      `undelete --prefix k --at=${at} --dry-run ${random.pick(["--exact", "--overwrite", "--with-expired"])}`,
      `undelete --prefix k --at=${at} --revert=${later} --dry-run -w json`,
      `restore --at=${at} --dry-run -w json`,
    ]) {
      expect(await run(line), `CAIRN_SEED=${testSeed}: ${line}`).toEqual(await scanned(line));
    }
    if (round % 3 > 0) continue;
    expect(await run(`restore --at=${at} --yes`)).toMatchObject({ code: 0 });
    expect((await scanned(`restore --at=${at} --dry-run`)).stdout).toContain("are the same as");
    revisions.push(await write("get k"));
  }
  expect(fromHistory).toBeGreaterThan(40);
});
