/** An embedded store on a real ext4 that another program fills. Mounting it needs root. */
import { expect, onTestFinished } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startMember } from "../../../src/client/embed/index.ts";
import { open } from "../../../src/client/embed/main.ts";
import { mountSmallDisk } from "../../support/cluster/small-disk.ts";
import { long } from "../../support/marks.ts";
import { until } from "../../support/until.ts";

const hasLoopDevices = existsSync("/dev/loop-control");
const messageOf = (call) =>
  call.then(
    () => "",
    ({ message }) => message,
  );

long
  .needs("root", { "a loop device": hasLoopDevices })
  .test("a store on a full disk fails with the cause, and resumes by itself", async () => {
    const root = mkdtempSync(join(tmpdir(), "cairn-full-"));
    const disk = mountSmallDisk(join(root, "disk"), 32 << 20);
    onTestFinished(() => {
      disk?.unmount();
      rmSync(root, { recursive: true });
    });
    if (disk === null) throw new Error("cannot mount an ext4 image");
    const path = join(root, "disk", "store");
    disk.fill();
    expect(await messageOf(open(path))).toMatch(/no space left|not enough space/);
    expect(await messageOf(startMember({ dataDir: path }))).toMatch(
      /no space left|not enough space/,
    );
    disk.empty();
    // The log is kept, so deletions use up the reserve.
    await using member = await startMember({ dataDir: path, flags: { "max-wals": 0 } });
    const kv = member.connect();
    await kv.put("kept", "value");
    disk.fill();
    await until(async () => (await messageOf(kv.put("key", "value"))).includes("almost full"));
    const longKey = "k".repeat(500_000);
    expect(await messageOf(kv.delete(longKey))).toBe("");
    await until(async () =>
      (await messageOf(kv.delete(longKey))).includes("waiting for disk space"),
    );
    await until(async () => (await fetch(`${member.url}/livez`).catch(() => null))?.ok);
    disk.empty();
    await until(async () => (await messageOf(kv.put("key", "value"))) === "");
    expect(await kv.count("kept")).toBe(1);
  });
