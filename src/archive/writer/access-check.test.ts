import { expect, test } from "bun:test";
import { AesKey } from "../../io/bun/aes-key.ts";
import { ObjectStoreError } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { timeUntilSettled } from "../../io/testing/settle.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { markCurrent } from "../catalog/current-timeline.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { EncryptedStore } from "../format/encrypted-store.ts";
import { TEST_TOOLS } from "../testing/archived-log.ts";
import { AccessCheck } from "./access-check.ts";

function memberOf(store, seed = 1) {
  const key = new AesKey(new Uint8Array(32).fill(seed));
  const keys = {
    ids: () => [key.id],
    newest: async () => key,
    find: async (id) => (id === key.id ? key : null),
  };
  const encrypted = new EncryptedStore(store, keys, TEST_TOOLS);
  const clock = new SimClock();
  const files = new ArchiveFiles(encrypted, TEST_TOOLS, clock);
  return { files, clock, check: new AccessCheck(files, encrypted, { warn() {} }) };
}

async function usedStore() {
  const store = new FaultStore();
  const { files } = memberOf(store);
  await files.prepare();
  await markCurrent(files, null, "0123456789abcdef-0001");
  return store;
}

const deny = () => Promise.reject(new ObjectStoreError("403 AccessDenied", { isTransient: false }));

test.each([
  ["ok", 1, () => {}],
  ["missing-key", 2, () => {}],
  ["empty", 1, (store) => store.objects.clear()],
  ["unreadable", 1, (store) => Object.assign(store, { list: deny })],
  ["unwritable", 1, (store) => Object.assign(store, { create: deny })],
])("a check finds the access %s, and changes nothing", async (expected, seed, disturb) => {
  const store = await usedStore();
  disturb(store);
  const before = [...store.objects];
  const { check } = memberOf(store, seed);
  await check.refresh(0);
  expect(check.result).toBe(expected);
  expect([...store.objects]).toEqual(before);
});

test("a store that does not respond gets one request, however many checks time out", async () => {
  const store = await usedStore();
  const [requested, response] = [Promise.withResolvers(), Promise.withResolvers()];
  let count = 0;
  store.read = () => {
    count++;
    requested.resolve();
    return response.promise;
  };
  const { check, clock } = memberOf(store);
  const first = check.refresh(0);
  await requested.promise;
  clock.advance(60_000);
  await Promise.all([first, check.refresh(0)]);
  expect([check.result, count]).toEqual(["timeout", 1]);
});

test("a check on demand notices a denial right after a good check, at a bounded rate", async () => {
  const store = await usedStore();
  const { check, clock } = memberOf(store);
  await check.refresh(0);
  store.list = deny;
  await check.refresh(60_000);
  expect(check.result).toBe("ok");
  await check.refresh(0);
  expect(check.result).toBe("unreadable");

  const startMs = clock.monotonicMs();
  for (let i = 0; i < 10; i++) await timeUntilSettled(clock, check.refresh(0));
  expect(clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(10_000);
});
