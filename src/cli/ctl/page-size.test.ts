import { expect, test } from "bun:test";
import { TEST_MS } from "../../../test/support/limits.ts";
import { startControlMember } from "./testing/control-member.ts";

test(
  "undelete, diff and make-mirror read smaller pages from a member that limits its responses",
  async () => {
    await using member = await startControlMember("--max-response-bytes=4096");
    const names = Array.from({ length: 10 }, (_, i) => `p/${i}${"k".repeat(600)}`);
    for (const name of names) await member.run(`cairn put ${name} ${"v".repeat(600)}`);
    await member.run("cairn del p/ --prefix");
    expect((await member.run("cairn diff --from 11 --prefix p/")).stdout).toContain(names[9]);
    const { code, stdout } = await member.run("cairn undelete --at 11 --prefix p/ --yes");
    expect([code, stdout]).toEqual([0, expect.stringContaining("wrote 10 keys")]);

    // A mirror into its own source ends after its first copy.
    const [endpoint] = (await member.run("cairn endpoint status")).stdout.split(",");
    await member.run(`cairn make-mirror --prefix=p/ --dest-prefix=p/x/ ${endpoint}`);
    for (const name of names) {
      const copy = await member.run(`cairn get p/x/${name.slice(2)} --print-value-only`);
      expect(copy.stdout).toBe(`${"v".repeat(600)}\n`);
    }
  },
  TEST_MS,
);
