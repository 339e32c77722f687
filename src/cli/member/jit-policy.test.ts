import { expect, jest, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../../test/support/reference-etcd.ts";
import { deferCompilation, resumeCompilation } from "./jit-policy.ts";

test("the usual thresholds return when the member has opened, or else after a second", () => {
  using policy = spyOn(Bun.unsafe, "setJITPolicy").mockReturnValue();
  jest.useFakeTimers();
  try {
    deferCompilation();
    jest.advanceTimersByTime(999);
    expect(policy.mock.calls).toEqual([[8]]);
    jest.advanceTimersByTime(1);
    resumeCompilation();
    expect(policy.mock.calls).toEqual([[8], [1], [1]]);
  } finally {
    jest.useRealTimers();
  }
});

test("a member raises the thresholds when it starts, and resets them when it has opened", async () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-test-jit-"));
  const spy = `Bun.unsafe.setJITPolicy = (scale) => {
    const hasOpened = new Error().stack.includes("run-member");
    if (scale > 1 || hasOpened) console.log(scale);
    if (hasOpened) process.exit(0);
  };`;
  writeFileSync(join(directory, "spy.js"), spy);
  const [client, peer] = [await freePort(), await freePort()].map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const urls = [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
  ];
  const main = join(import.meta.dir, "..", "main.ts");
  const command = [process.execPath, "--preload=./spy.js", main, "server", ...urls];
  const child = Bun.spawn(command, { cwd: directory, stderr: "ignore", timeout: 50_000 });
  const output = await child.stdout.text();
  await child.exited;
  rmSync(directory, { recursive: true });
  expect(output).toBe("8\n1\n");
});
