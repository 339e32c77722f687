import { expect, test } from "bun:test";
import { bytesToHex } from "../../base/bytes.ts";
import { AesKey } from "../../io/bun/aes-key.ts";
import type { ObjectKeys } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { RandomEntries } from "../../server/testing/random-entries.ts";
import { promoteTimeline } from "../promotion/promote.ts";
import { verifyTimeline } from "../restore/verify.ts";
import { pruneTimeline, pruneTimelines } from "../retention/prune-archive.ts";
import { ArchivedLog, ArchivingMember, TEST_TOOLS } from "../testing/archived-log.ts";
import { beginEpoch } from "../timeline/begin-epoch.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";
import { ArchiveFiles } from "./archive-files.ts";
import { EncryptedStore } from "./encrypted-store.ts";
import { openObjects } from "./envelope.ts";

const KEYS = [1, 2].map((seed) => {
  const secret = new Uint8Array(32);
  new SeededRandom(seed).fill(secret);
  return new AesKey(secret);
});

function keysOf(...keys: readonly AesKey[]): ObjectKeys {
  return {
    ids: () => keys.map(({ id }) => id),
    newest: async () => keys.at(-1)!,
    find: async (id) => keys.find((key) => key.id === id) ?? null,
  };
}

/** Archives a few entries, as a member with these keys does after a restart. */
async function archive(store: FaultStore, log: ArchivedLog, keys: ObjectKeys | null) {
  log.files = filesOf(store, keys);
  const member = Object.assign(new ArchivingMember(log), { isLeading: true });
  for (const entry of new RandomEntries(new SeededRandom(1), log.entries.length + 1).take(5)) {
    log.apply(entry);
  }
  member.appliedIndex = log.entries.length;
  await log.advance(5000);
  void member.archiver.stop(0);
  member.isLeading = false;
}

function filesOf(store: FaultStore, keys: ObjectKeys | null): ArchiveFiles {
  return new ArchiveFiles(new EncryptedStore(store, keys, TEST_TOOLS), TEST_TOOLS, new SimClock());
}

test("an archive goes on with a first and with a newer key, and is read with both", async () => {
  const store = new FaultStore();
  const log = new ArchivedLog(store);
  await archive(store, log, null);
  const plain = [...store.objects.keys()].filter((name) => name.includes("/log/"));
  await archive(store, log, keysOf(KEYS[0]!));
  await archive(store, log, keysOf(...KEYS));
  const before = store.objects.size;
  const [timeline, ...others] = await log.files.timelines();
  expect(others).toEqual([]);
  const verify = (keys: ObjectKeys | null) =>
    verifyTimeline(filesOf(store, keys), timeline!, () => {});
  expect(await verify(keysOf(...KEYS))).toEqual([]);
  await expect(verify(null)).rejects.toThrow(`encrypted with the key ${KEYS[0]!.id}, and no key`);
  await expect(verify(keysOf(KEYS[0]!))).rejects.toThrow(KEYS[1]!.id);
  // A member without the keys says so and writes nothing.
  await archive(store, log, null);
  expect(log.logger.lines.at(-1)?.fields.error).toContain(KEYS[1]!.id);
  expect(store.objects.size).toBe(before);

  const encrypted = new EncryptedStore(store, keysOf(...KEYS), TEST_TOOLS);
  const found = new Set<string>();
  encrypted.onPlain = (name) => found.add(name);
  await verifyTimeline(
    new ArchiveFiles(encrypted, TEST_TOOLS, new SimClock()),
    timeline!,
    () => {},
  );
  expect([...found].filter((name) => name.includes("/log/"))).toEqual(plain);
});

test.each([
  ["no key", null, KEYS.slice(0, 1)],
  ["the wrong key", keysOf(KEYS[1]!), KEYS.slice(0, 1)],
  ["only the key from before a rotation", keysOf(KEYS[0]!), KEYS],
])(
  "a writer with %s adds nothing to an archive that was encrypted later",
  async (_, given, keys) => {
    const store = new FaultStore();
    const log = new ArchivedLog(store);
    await archive(store, log, null);
    await archive(store, log, keysOf(...keys));
    const before = [...store.objects.keys()];
    const timeline = (await log.files.timelines())[0]!;
    const { id } = keys.at(-1)!;
    log.files = filesOf(store, given);
    const forced = new ArchivingMember(log, { timeline, epoch: 0 }, { mustFork: true });
    const restored = Object.assign(new ArchivingMember(log), { clusterId: 6n });
    for (const member of [forced, restored]) {
      Object.assign(member, { isLeading: true, isAloneInCluster: true });
      member.appliedIndex = log.entries.length;
      await log.advance(5000);
      expect(member.archiver.lastError?.message).toContain(id);
    }
    const operator = { id: "operator", host: "laptop", isSynced: false };
    await expect(promoteTimeline(log.files, operator, timeline)).rejects.toThrow(id);
    await expect(pruneTimelines(log.files, 0)).rejects.toThrow(id);
    await expect(pruneTimeline(log.files, timeline, 0)).rejects.toThrow(id);
    expect([...store.objects.keys()]).toEqual(before);
  },
);

test("nothing in an encrypted archive can be read, changed or swapped", async () => {
  const store = new FaultStore();
  const log = new ArchivedLog(store);
  await archive(store, log, keysOf(KEYS[0]!));
  const files = filesOf(store, keysOf(KEYS[0]!));
  const [timeline] = await files.timelines();
  const { bases } = await files.listing(timeline!);
  const base = await files.base(timeline!, bases[0]!.index);
  const part = await files.part(timeline!, base, base.digests[0]!);
  const guess = TEST_TOOLS.newDigest("sha256");
  guess.update(part);
  const names = [...store.objects.keys()];
  const open = async (name: string) =>
    Array.fromAsync(openObjects(TEST_TOOLS, name, await files.read(name)));
  expect(names.join()).not.toContain(bytesToHex(guess.finish()));
  for (const [i, name] of names.entries()) {
    const bytes = store.objects.get(name)!;
    store.objects.set(name, store.objects.get(names[(i + 1) % names.length]!)!);
    await expect(files.read(name)).rejects.toThrow(`${name} is corrupt`);
    store.objects.set(name, bytes);
    for (let at = 0; at < 120; at++) {
      const changed = bytes.slice();
      changed[at]! ^= 4;
      store.objects.set(name, changed);
      await expect(open(name)).rejects.toThrow(name);
    }
    store.objects.set(name, bytes);
  }
});

test.each([true, false])(
  "a member notices a takeover that it cannot decrypt (idle: %p)",
  async (isIdle) => {
    const store = new FaultStore();
    const log = new ArchivedLog(store);
    log.files = filesOf(store, null);
    const member = Object.assign(new ArchivingMember(log), {
      isLeading: true,
      isAloneInCluster: true,
    });
    const entries = new RandomEntries(new SeededRandom(1), 1);
    const write = async (ms: number) => {
      log.apply(entries.next());
      member.appliedIndex = log.entries.length;
      await log.advance(ms);
    };
    await write(5000);
    const files = filesOf(store, keysOf(KEYS[0]!));
    const end = await endOfTimeline(files, member.epoch!.timeline);
    const successor = { id: "next", host: "next", isSynced: false };
    await beginEpoch(files, successor, end, { keepsRevision: true, check: () => {} });
    await (isIdle ? log.advance(35_000) : write(2000));
    expect(member.takenOver?.message).toMatch(new RegExp(`lacks a key.*${KEYS[0]!.id}`));
  },
);

test("a command writes with the key of an existing object, but keeps encrypted data encrypted", async () => {
  const store = new FaultStore();
  const data = new Uint8Array([1, 2, 3]);
  const member = new EncryptedStore(store, keysOf(KEYS[0]!), TEST_TOOLS);
  await member.create("encrypted", data);
  await store.create("plain", data);
  const command = new EncryptedStore(store, keysOf(...KEYS), TEST_TOOLS);
  await command.useKeyOf("encrypted");
  await command.create("a", data);
  expect(await member.read("a")).toEqual(data);
  await command.useKeyOf("plain");
  await command.create("t/part/1", data);
  await command.read("encrypted");
  await command.create("t/part/2", data);
  expect(["t/part/1", "t/part/2"].map((name) => store.objects.get(name)!.length === 3)).toEqual([
    true,
    false,
  ]);
});

test.each([
  ["with", keysOf(KEYS[0])],
  ["without", null],
])("a known defect of the store is reported %s encryption", (_, keys) => {
  const store = new FaultStore(new SimClock());
  const { conditions } = filesOf(store, keys);
  expect(conditions.defect()).toBeNull();
  store.knownDefect = () => "it ignores conditions";
  expect(conditions.defect()).toContain("it ignores conditions");
});

test("the start of a log object needs at most one download, and none after its upload", async () => {
  const store = new FaultStore();
  store.readStart = async (name, length) => store.objects.get(name)?.slice(0, length) ?? null;
  const [own, other] = [0, 1].map(() => new EncryptedStore(store, keysOf(...KEYS), TEST_TOOLS));
  const look = async () => [(await own.readStart("a/log/1", 48))?.[47], store.calls.read];
  await own.create("a/log/1", new Uint8Array(100).fill(1));
  await own.create("a/part/1", new Uint8Array(100));
  expect(await look()).toEqual([1, 0]);
  await store.remove("a/log/1");
  expect(await look()).toEqual([undefined, 0]);
  await other.create("a/log/1", new Uint8Array(100).fill(2));
  for (const _ of ["first", "second"]) expect(await look()).toEqual([2, 1]);
});

test.each([48, 1000])("%d bytes of a log object are recognized without its key", async (length) => {
  const store = new FaultStore();
  store.readStart = async (name) => store.objects.get(name).slice(0, length);
  const keys = keysOf(KEYS[0]);
  const [own, other] = [0, 1].map(() => new EncryptedStore(store, keys, TEST_TOOLS));
  await own.create("a/log/1", new Uint8Array(100).fill(1));
  Object.assign(keys, keysOf(KEYS[1]));
  expect(await own.readStart("a/log/1", 48)).toEqual(new Uint8Array(48).fill(1));
  await expect(other.readStart("a/log/1", 48)).rejects.toThrow("is encrypted with the key");
});

test("a log object that a retry has found is recognized without its key", async () => {
  const store = new FaultStore();
  const keys = keysOf(KEYS[0]);
  const [own, lostAttempt] = [0, 1].map(() => new EncryptedStore(store, keys, TEST_TOOLS));
  await own.create("a/log/1", new Uint8Array(100).fill(1));
  await lostAttempt.create("a/log/2", new Uint8Array(100).fill(2));
  expect(await own.create("a/log/2", new Uint8Array(100).fill(3))).toBe(false);
  for (const name of ["a/log/2", "a/log/1"]) await own.read(name);
  Object.assign(keys, keysOf(KEYS[1]));
  expect(await own.readStart("a/log/2", 48)).toEqual(new Uint8Array(48).fill(2));
});
