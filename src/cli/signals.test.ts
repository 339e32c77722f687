import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { cairnCommand } from "../../test/support/cairn-command.ts";
import { needs } from "../../test/support/marks.ts";

const AS_FIRST_PROCESS = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"];
const canUnshare =
  Bun.which("unshare") !== null && Bun.spawnSync([...AS_FIRST_PROCESS, "true"]).exitCode === 0;

/** Sends SIGTERM each time the command prints something, and returns its output and its exit status. */
async function terminate(command, signals = 1) {
  const parent = Bun.spawn([...AS_FIRST_PROCESS, ...command], { stdin: "pipe" });
  try {
    const reader = parent.stdout.getReader();
    let output = "";
    for (let sent = 0; sent < signals; sent++) {
      output += Buffer.from((await reader.read()).value);
      const child = readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, "utf8");
      process.kill(Number.parseInt(child, 10), "SIGTERM");
    }
    return [output, await parent.exited];
  } finally {
    parent.kill("SIGKILL");
  }
}

needs({ "a PID namespace": canUnshare }).describe("as the first process of a container", () => {
  test("a command without a handler exits at SIGTERM", async () => {
    using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
    const command = [
      ...cairnCommand("ctl"),
      `--endpoints=127.0.0.1:${server.port}`,
      "txn",
      "--interactive",
    ];
    expect(await terminate(command)).toEqual(["compares:\n", 15]);
  });

  test("a command's own handler comes first, and a blocked command exits after removing it", async () => {
    const script = `
      import { exitOnUnhandledSignals, onInterrupt } from "${import.meta.dir}/signals.ts";
      await exitOnUnhandledSignals();
      const forget = onInterrupt(() => {
        forget();
        console.log("handled");
        Bun.sleepSync(60_000);
      });
      console.log("started");
      await Bun.sleep(60_000);`;
    expect(await terminate([process.execPath, "-e", script], 2)).toEqual([
      "started\nhandled\n",
      15,
    ]);
  });
});
