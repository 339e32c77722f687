// What a start and a verification do with a shared store that is incomplete, corrupt or replaced.

import { expect, test } from "bun:test";
import { ObjectKind } from "../../archive/format/envelope.ts";
import { PageCheck, verifySharedStore } from "../../archive/index.ts";
import { HEAD, partNames, sealHead } from "../../archive/shared/head.ts";
import { TEST_TOOLS } from "../../archive/testing/archived-log.ts";
import { throwing } from "../../archive/testing/scripted-archive.ts";
import { utf8 } from "../../base/bytes.ts";
import { ObjectStoreError } from "../../io/index.ts";
import { archivedMember } from "../testing/archived-member.ts";
import { SharedStart } from "./shared-start.ts";

const COMMIT = { writer: 0, index: 0, commands: [], state: null, release: "" };

async function sharedStore() {
  const member = await archivedMember();
  const { files, store, options, cluster, disk } = member;
  cluster.machine.database.commitNow();
  const snapshot = cluster.machine.database.openSnapshot();
  const image = new Uint8Array(snapshot.totalBytes);
  snapshot.readAt(0, image);
  const base = { sequence: 1, nonce: "a", id: "0-a", bytes: image.length, partBytes: image.length };
  const tail = [{ ...COMMIT, sequence: 2, nonce: "b", previous: "a" }];
  const head = {
    store: "own",
    generation: 1,
    claim: 0,
    renewals: [],
    bases: [base],
    segments: [],
    tail,
  };
  const writeHead = async (change) => {
    store.objects.set(HEAD, await sealHead(files, Object.assign(head, change)));
  };
  const writeBase = (bytes) => files.create(partNames(head, base)[0], ObjectKind.part, bytes);
  store.objects.clear();
  store.readVersion = async (name) => {
    const bytes = await store.read(name);
    return bytes && { bytes, version: "1", dateMs: 0 };
  };
  await writeHead({});
  await writeBase(image);
  const start = async (isRestart, joined = "own") => {
    const host = { isRestart, joined: { store: joined }, log: options.logger };
    return (await new SharedStart({ options, openArchive: async () => member }, host).run()).kind;
  };
  const verify = async () =>
    (await verifySharedStore(files, new PageCheck(disk, "/data/check", TEST_TOOLS))) && "intact";
  return Object.assign(member, { head, writeHead, writeBase, start, verify });
}

const outcomeOf = (promise) => promise.catch(({ name, message }) => `${name}: ${message}`);
const beforePart = (action) => (shared) => shared.before("read", "shared/", () => action(shared));
const failAfterBase = (error) =>
  beforePart(({ writeHead }) => writeHead({ generation: 2 }).then(throwing(error)));

test.each([
  ["nothing wrong", () => {}, /^open/, /^intact/],
  ["a missing part", (shared) => shared.remove("shared/"), /^StartProblem.*missing/, /is missing/],
  [
    "a part that a later base has replaced",
    beforePart((shared) => shared.remove("shared/") ?? shared.writeHead({ generation: 2 })),
    /^take-over/,
    /is missing/,
  ],
  [
    "an outage after a later base",
    failAfterBase(new ObjectStoreError("the store is down")),
    /^StartProblem.*is down/,
    /is down/,
  ],
  ["a fault of the program", failAfterBase(new RangeError()), /^RangeError/, /^RangeError/],
  [
    "a base that is no database",
    (shared) => shared.remove("shared/") ?? shared.writeBase(new Uint8Array(8192)),
    /^StartProblem.*is corrupt/,
    /base 0-a is corrupt/,
  ],
  [
    "a gap in the log",
    ({ writeHead, head }) => writeHead({ tail: [{ ...head.tail[0], previous: "other" }] }),
    /^open/,
    /gap after commit 1/,
  ],
  [
    "a head that is no object",
    ({ store }) => store.objects.set(HEAD, utf8("text")),
    /is corrupt/,
    /is corrupt/,
  ],
  [
    "too little memory",
    ({ options }) => Object.assign(options, { memoryLimitBytes: 1 << 20 }),
    /^StartProblem.*memory/,
    /^intact/,
  ],
])("a shared store with %s", async (_, change, started, verified) => {
  for (const [use, expected] of [
    ["start", started],
    ["verify", verified],
  ]) {
    const shared = await sharedStore();
    await change(shared);
    expect(await outcomeOf(shared[use](false))).toMatch(expected);
  }
});

test.each([
  [1, "a rule", /^StartProblem: a rule/],
  [1, null, /^open/],
  [2, "a rule", /^open/],
])("a store with %d commits in a bucket that announces %j", async (sequence, warning, outcome) => {
  const shared = Object.assign(await sharedStore(), { expirationWarning: () => warning });
  const first = { ...COMMIT, sequence, nonce: "a", previous: "" };
  if (sequence === 1) await shared.writeHead({ tail: [first] });
  expect(await outcomeOf(shared.start(false))).toMatch(outcome);
});

test("a verification begins again after a later base, but not forever", async () => {
  const { store, head, writeHead, verify } = await sharedStore();
  const read = store.read.bind(store);
  let basesLeft = 0;
  store.read = async (name) => {
    if (name === HEAD || basesLeft-- <= 0) return read(name);
    await writeHead({ generation: head.generation + 1 });
    return null;
  };
  basesLeft = 4;
  expect(await verify()).toBe("intact");
  basesLeft = 5;
  await expect(verify()).rejects.toThrow("changes faster");
});

test.each([
  [true, "own", false, /^open/],
  [false, "", false, /^open/],
  [true, "other", false, /removed, replaced/],
  [true, "own", true, /removed, replaced/],
])("a restart (%p) after joining %p, if it is gone (%p): %p", async (...row) => {
  const [isRestart, joined, isGone, expected] = row;
  const shared = await sharedStore();
  if (isGone) shared.store.objects.clear();
  expect(await outcomeOf(shared.start(isRestart, joined))).toMatch(expected);
});
