// CPU profiles of the compiled executable, whose build decides which names and lines they have.

import { expect } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { startMember } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

const PATH = "/debug/pprof/profile";

async function start(flags = ["--enable-pprof", "--bcrypt-cost=4"]) {
  const member = await startMember({ kind: "cairn", flags });
  const post = (path, body) =>
    fetch(`${member.url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  const profile = (seconds, signal) => fetch(`${member.url}${PATH}?seconds=${seconds}`, { signal });
  return { member, post, profile, [Symbol.asyncDispose]: () => member.remove() };
}

/** Returns how often each thread has gone to sleep. */
function sleepsOf(pid) {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => {
    const status = readFileSync(`/proc/${pid}/task/${id}/status`, "latin1");
    return [id, Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(status)[1])];
  });
  return new Map(threads);
}

long.test.concurrent("there are no profiles without --enable-pprof", async () => {
  await using scene = await start([]);
  expect((await scene.profile(1)).status).toBe(404);
});

long.test.concurrent("one profile runs at a time, and ends when its caller leaves", async () => {
  await using scene = await start();
  const callers = new AbortController();
  const both = [1, 2].map(() => scene.profile(300, callers.signal).catch(() => null));
  const refused = await Promise.race(both);
  expect([refused.status, await refused.text()]).toEqual([
    409,
    "another profile is being recorded\n",
  ]);
  callers.abort();
  await until(async () => (await scene.profile(1)).ok);
});

needs("linux", "go-with-etcd").describe("a profile", () => {
  long.test.concurrent("leaves the sampler at rest", async () => {
    await using scene = await start();
    const { pid } = scene.member;
    expect((await scene.profile(1)).ok).toBe(true);
    // The main thread wakes for each heartbeat, and a sampler at 10 ms would wake ten times as often.
    await until(async () => {
      const before = sleepsOf(pid);
      const sleeps = (id) => sleepsOf(pid).get(id) - before.get(id);
      await until(() => sleeps(`${pid}`) >= 20);
      return [...before.keys()].every((id) => !(sleeps(id) > 2 * sleeps(`${pid}`)));
    });
  });

  long.test.concurrent("shows root the functions, files and lines in go tool pprof", async () => {
    await using scene = await start();
    const { member, post } = scene;
    await post("auth/user/add", { name: "root", password: "secret" });
    await post("auth/user/grant", { user: "root", role: "root" });
    await post("auth/enable", {});
    expect((await scene.profile(1)).status).toBe(401);

    const url = `http://root:secret@${member.endpoint}${PATH}?seconds=2`;
    const cmd = ["go-with-etcd", "tool", "pprof", "-raw", url];
    const environment = { PPROF_TMPDIR: dirname(member.dataDirectory) };
    await until(async () => {
      let result;
      const run = runProgram({ cmd, environment, limitMs: 3 * WAIT_MS });
      void run.then((ended) => (result = ended));
      while (result === undefined) await (await fetch(`${member.url}/metrics`)).text();
      if (result.code !== 0) throw new Error(result.stderr);
      return / metrics\.\S*[a-zA-Z]{6}\S* src\/base\/metrics\.ts:[1-9]/.test(result.stdout);
    });
  });
});
