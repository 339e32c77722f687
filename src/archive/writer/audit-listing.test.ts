import { expect, test } from "bun:test";
import { ObjectStoreError } from "../../io/index.ts";
import { MissingKey } from "../format/archive-problem.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";

const DAY_MS = 86_400_000;
const LIFE_MS = 20_000;

/** Returns an archive, and a function that runs a member briefly after a pause. */
function setup(options = {}) {
  const fixture = new ArchiveFixture();
  const { clock, log, store } = fixture;
  async function runAfter(pauseMs) {
    clock.advance(pauseMs);
    const member = new ArchivingMember(log, null, options);
    member.isLeading = true;
    for (let count = 0; count < 2; count++) {
      fixture.write(member);
      await log.advance(LIFE_MS / 2);
    }
    const isRestorable = member.archiver.isRestorable();
    await Promise.all([member.archiver.stop(1000), log.advance(1000)]);
    return isRestorable;
  }
  const bases = async () =>
    (await log.files.listing((await log.files.timelines())[0], "base")).bases;
  return { fixture, store, runAfter, bases };
}

test.each([
  ["its key has been withdrawn", new MissingKey("the key is missing")],
  ["it is in cold storage", new ObjectStoreError("403 InvalidObjectState", { status: 403 })],
])("an audit writes a base although it cannot read the previous one: %s", async (_, error) => {
  const { store, runAfter, bases } = setup();
  await runAfter(0);
  await runAfter(DAY_MS);
  const [previous] = await bases();
  const read = store.read.bind(store);
  store.read = (name) => (name === previous.name ? Promise.reject(error) : read(name));
  expect(await runAfter(DAY_MS)).toBe(true);
  expect(await bases()).toHaveLength(3);
});

test("a member that never runs for long applies the retention", async () => {
  const { fixture, runAfter, bases } = setup({ retentionMs: 2 * DAY_MS });
  for (let count = 0; count < 12; count++) await runAfter(DAY_MS / 2);
  expect((await bases()).length).toBeLessThanOrEqual(4);
  expect((await bases())[0].modifiedMs).toBeLessThan(fixture.clock.wallMs() - 2 * DAY_MS);
  await fixture.restore({ kind: "time", wallMs: fixture.clock.wallMs() - 2 * DAY_MS });
});

test("a member that never runs for long removes leftovers when it writes a base", async () => {
  const { store, runAfter, bases } = setup({ retentionMs: 1.5 * DAY_MS });
  await runAfter(0);
  const [first] = await bases();
  const orphan = first.name.replace(/base.*/, `part/${"0".repeat(16)}/${"0".repeat(64)}`);
  await store.create(orphan, Uint8Array.of(1));
  await runAfter(2 * DAY_MS);
  expect(store.objects.has(orphan)).toBe(false);
});
