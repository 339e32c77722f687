// The format of a shared store, and the stores and buckets that are refused.
import { expect, test } from "bun:test";
import { HEAD } from "../../../src/archive/shared/head.ts";
import { SHARED_QUOTA_BYTES } from "../../../src/base/shared-quota.ts";
import { NEWEST_COMMAND } from "../../../src/state/machine/index.ts";
import { keysOf, SHORT_LOG, scenario } from "./scenario.ts";

// Before you change an expectation, read "Raising the version" in docs/internals/formats/shared-store.md.
test(
  "the commands, settings and first entry are those of version 4",
  scenario(async ({ start, head }) => {
    expect([NEWEST_COMMAND, SHARED_QUOTA_BYTES]).toEqual([36, 16 << 20]);
    const program = start({ flags: { "initial-cluster-token": "other" } });
    const { header } = await program.call("lease", "LeaseGrant", { TTL: 1 });
    expect(header).toMatchObject({
      cluster_id: 0xcdf818194e3a8c32n,
      member_id: 0x8e9e05c52164694dn,
      raft_term: 1,
    });
    expect((await head()).tail[1].index).toBe(2);
    const { settings } = await program.call("settings", "SettingList");
    expect(settings.map(({ name }) => name).sort()).toEqual([
      "auto-compaction-mode",
      "auto-compaction-retention",
      "auto-disarm",
      "compact-when-full",
      "log-level",
      "max-learners",
      "max-request-bytes",
      "max-txn-ops",
      "quota-backend-bytes",
      "warning-apply-duration",
    ]);
  }),
);

test(
  "a raised version stops running and new programs",
  scenario(async ({ start, write, objects }) => {
    const program = start();
    await write(program);
    objects.get(HEAD)[8] = 5;
    const before = new Map(objects);
    for (const each of [program, start()])
      expect((await each.put("k")).error).toContain("newer version");
    expect(objects).toEqual(before);
  }),
);

for (const isShared of [true, false]) {
  test(
    `a store that is ${isShared ? "shared" : "exclusive"} refuses the other kind`,
    scenario(async ({ start, write, requestsOf }) => {
      const program = start({ isShared });
      await write(program);
      const other = start({ isShared: !isShared });
      expect((await other.put("k")).error).toContain("cairn ctl export");
      expect(requestsOf(other).filter((each) => !/ (read|list) /.test(each))).toEqual([]);
      await write(program);
    }),
  );
}

test.each([0, 40, 200])(
  "a shared store wins against an exclusive program, with a delay of %d ms",
  (delayMs) =>
    scenario(async ({ start, trap }) => {
      const exclusive = start({ isShared: false });
      await trap(exclusive, "create archive", { delayMs: 60, outcome: "answered" });
      const sharing = start();
      trap(sharing, "create timelines", { delayMs, outcome: "answered" });
      const [won, lost] = await Promise.all([sharing.put("won"), exclusive.put("lost")]);
      expect([won.error, lost.error]).toEqual([undefined, expect.stringContaining("shared")]);
      expect(await keysOf(start())).toEqual(["won"]);
    })(),
);

test(
  "an older release that has created its timeline beside a new head keeps the location",
  scenario(async ({ start, trap, objects }) => {
    const sharing = start();
    await trap(sharing, "create timelines", { delayMs: 100, outcome: "answered" });
    objects.set("timelines/cdf818194e3a8c32-0001", Uint8Array.of(1));
    expect((await sharing.put("lost")).error).toContain("cannot be shared");
    expect(objects.get(HEAD)[8]).toBe(1);
    expect(objects.has("current/0000000000000001")).toBe(false);
  }),
);

test(
  "a prefix that has lost its head gets no new store",
  scenario(async ({ start, write, objects }) => {
    await write(start());
    objects.delete(HEAD);
    expect((await start().put("k")).error).toContain("is not empty");
    expect(objects.has(HEAD)).toBe(false);
  }),
);

for (const count of [0, 1]) {
  test(
    `a bucket that ignores conditions is refused after ${count} writes`,
    scenario(async ({ bucket, start, write, objects }) => {
      if (count > 0) await write(start());
      const before = objects.get(HEAD);
      bucket.files.store.faults.ignoresConditions = true;
      expect((await start().put("k")).error).toContain("conditional writes");
      expect(objects.get(HEAD)).toBe(before);
    }),
  );
}

test(
  "a bucket is accepted if every request of its test is sent twice",
  scenario(async ({ bucket, start, write }) => {
    bucket.script = () => ({ delayMs: 0, outcome: "doubled" });
    await write(start());
  }),
);

test(
  "a bucket that rejects every replacement is refused",
  scenario(async ({ bucket, start }) => {
    bucket.script = () => ({ delayMs: 0, outcome: "conflict" });
    expect((await start().put("k")).error).toContain("conditional writes");
  }),
);

test(
  "verify finds each missing or corrupt object that a start needs",
  scenario(async ({ start, write, objects, head, verify }) => {
    const program = start();
    await write(program, 2);
    await program.defragment();
    await write(program);
    expect(await verify()).toBeGreaterThan(4096);
    const { store, bases, segments } = await head();
    for (const id of [`${bases.at(-1).id}.0`, segments.at(-1).id]) {
      const name = `shared/${store}/${id}`;
      const bytes = objects.get(name);
      objects.set(name, bytes.with(60, bytes[60] ^ 1));
      expect(await verify().catch(String)).toContain(`${name} is corrupt`);
      objects.delete(name);
      expect(await verify().catch(String)).toContain(`${name} is missing`);
      expect((await start().scan()).error).toContain(`${name} is missing`);
      objects.set(name, bytes);
    }
  }, SHORT_LOG),
);
