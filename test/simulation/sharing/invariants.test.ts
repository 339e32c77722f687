// The numbers are those of src/archive/shared/README.md.
import { expect, test } from "bun:test";
import { HEAD, sealHead } from "../../../src/archive/shared/head.ts";
import { HOUR_MS } from "../archive/stage.ts";
import { keysOf, SHORT_LOG, scenario } from "./scenario.ts";

const LOST_RESPONSE = { delayMs: 0, outcome: "unanswered" };
const LATE = { delayMs: 1500, outcome: "answered" };

test(
  "1: programs that alternate see each other's writes",
  scenario(async ({ start, write, read }) => {
    const [one, other] = [start(), start()];
    for (let round = 0; round < 2; round++) {
      await Promise.all([write(one), write(other)]);
      await read(one);
      await write(other);
      await read(one);
    }
  }),
);

test(
  "2: a write that is rejected because of its own success is applied once",
  scenario(async ({ start, write, read, trap, requestsOf }) => {
    const program = start();
    await write(program);
    const count = requestsOf(program, "replace").length;
    trap(program, "replace archive", LOST_RESPONSE);
    await write(program, 2);
    await read(program);
    expect(requestsOf(program, "replace")).toHaveLength(count + 3);
  }),
);

test(
  "3: a write whose outcome has left the log is not sent again",
  scenario(async ({ start, write, trap }) => {
    const [sleeper, busy] = [start(), start()];
    await write(sleeper);
    const response = sleeper.put("once");
    await trap(sleeper, "replace archive", LOST_RESPONSE);
    sleeper.freeze("both");
    await write(busy, 10);
    sleeper.thaw();
    expect((await response).error).toContain("no longer reaches back");
    expect((await busy.scan()).keys.get("once").version).toBe(1);
  }, SHORT_LOG),
);

test(
  "3: a write that was not sent outlasts a new download",
  scenario(async ({ stage, start, write, read }) => {
    const [sleeper, busy] = [start(), start()];
    await write(sleeper);
    sleeper.freeze();
    await write(busy, 10);
    await stage.sleep(2000);
    sleeper.thaw();
    await write(sleeper);
    await read(busy);
    expect(stage.counts.get("refused put sent again")).toBeGreaterThan(0);
  }, SHORT_LOG),
);

for (const [moment, request, fate] of [
  ["during its upload", "create shared", LOST_RESPONSE],
  ["during its commit", "replace archive", LATE],
]) {
  test(
    `4: a base is dropped if another one wins ${moment}`,
    scenario(async ({ stage, start, write, read, trap, head }) => {
      const [slow, fast] = [start(), start()];
      await write(slow);
      await write(fast);
      const defragmented = slow.defragment();
      await trap(slow, request, fate);
      await stage.sleep(50);
      await fast.defragment();
      // Constant reads let the next draft follow without another one.
      for (const endMs = stage.nowMs + 8000; stage.nowMs < endMs; await stage.sleep(30))
        await read(slow);
      expect((await defragmented).error).toContain("came first");
      expect((await head()).generation).toBe(1);
      await read(start());
    }),
  );
}

test(
  "4: a segment is dropped if a base wins during its commit",
  scenario(async ({ stage, start, write, read, trap, limits, verify }) => {
    const [slow, fast] = [start(), start()];
    await write(fast);
    await write(slow);
    // Releases may have different limits, so only one of the programs finds the tail too long.
    limits.tailBytes = 1;
    const written = write(slow);
    await trap(slow, "replace archive", LATE);
    limits.tailBytes = 1 << 20;
    await fast.defragment();
    await written;
    await stage.sleep(100);
    await verify();
    await read(start());
  }),
);

test(
  "5: nothing is removed before the base is committed",
  scenario(async ({ stage, start, write, trap, verify, names }) => {
    const program = start();
    await write(program);
    for (let count = 0; count < 2; count++) await program.defragment();
    const before = names("shared/");
    const defragmented = program.defragment();
    await trap(program, "replace archive", LATE);
    await stage.sleep(1000);
    expect(names("shared/")).toEqual(expect.arrayContaining(before));
    await defragmented;
    expect(names("shared/")).not.toContain(before[0]);
    await verify();
  }),
);

test(
  "5: an upload of the new generation is not garbage",
  scenario(async ({ start, write, objects, head }) => {
    const program = start();
    await write(program);
    const [abandoned, pending] = [0, 1].map((generation) => `${generation}-aa`);
    const prefix = `shared/${(await head()).store}/`;
    for (const id of [abandoned, pending]) objects.set(prefix + id, Uint8Array.of(1));
    await program.defragment();
    expect([objects.has(prefix + abandoned), objects.has(prefix + pending)]).toEqual([false, true]);
  }),
);

for (const [name, lease, extend] of [
  ["a TTL", 0n, (program) => program.put("key", { ttl_ms: 30_000 })],
  ["a renewal", 7n, (program) => program.renew(7n)],
]) {
  test(
    `6: ${name} counts from its call, although the clocks have stopped`,
    scenario(async ({ stage, start }) => {
      const [program, reader] = [start(), start()];
      reader.process.jumpWall(HOUR_MS);
      if (lease !== 0n) await program.call("lease", "LeaseGrant", { ID: lease, TTL: 30 });
      await program.put("key", { lease });
      program.freeze("both");
      await stage.sleep(10_900 - stage.nowMs);
      program.thaw();
      await extend(program);
      await stage.sleep(29_500);
      expect(await keysOf(reader)).toEqual(["key"]);
      await stage.sleep(2500);
      expect(await keysOf(reader)).toEqual([]);
    }),
  );
}

for (const count of [0, 1, 3]) {
  test(
    `7: a program stops if an older copy is put back and gets ${count} writes`,
    scenario(async ({ start, write, objects }) => {
      const program = start();
      await write(program);
      const copy = objects.get(HEAD);
      await program.put("aa");
      objects.set(HEAD, copy);
      await write(start(), count);
      const latest = objects.get(HEAD);
      expect((await program.scan()).error).toContain("older copy");
      expect((await program.put("late")).error).toContain("older copy");
      expect(objects.get(HEAD)).toBe(latest);
    }),
  );
}

test(
  "7: a program does not join a new store at its location",
  scenario(async ({ bucket, start, write }) => {
    const program = start();
    await program.put("old");
    const watched = program.watch(3, () => {});
    await program.scan();
    program.freeze();
    bucket.empty();
    await write(start(), 10);
    program.thaw();
    expect((await program.scan()).error).toContain("was removed, replaced");
    expect((await watched).error).toBeDefined();
    const successor = start({ isRestart: true, joined: { store: "old" } });
    expect((await successor.scan()).error).toContain("was removed, replaced");
  }, SHORT_LOG),
);

test(
  "7: a program stops if its state differs from the last writer's",
  scenario(async ({ bucket, start, write, read, objects, head }) => {
    const [reader, writer] = [start(), start()];
    await read(reader);
    await write(writer, 2);
    const changed = await head();
    expect(changed.tail.at(-1).state).toBe("2/1/2/0");
    changed.tail.at(-1).state = "2/1/3/0";
    objects.set(HEAD, await sealHead(bucket.files, changed));
    for (const program of [reader, start()])
      expect((await program.scan()).error).toContain("differs");
  }),
);
