// Runs examples/queue.mjs, with workers in this process and in others that are killed.
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { copyFileSync, rmSync } from "node:fs";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { until } from "../../support/until.ts";
import { createProject, RUNTIME, startProgram } from "../../support/user-project.ts";

long.describe("the example of a queue", () => {
  let project;
  let open;
  let queue;
  beforeAll(async () => {
    project = await createProject();
    copyFileSync(`${repositoryDirectory}/examples/queue.mjs`, `${project}/queue.mjs`);
    ({ open } = await import(`${project}/node_modules/cairn-kv/lib/main.js`));
    queue = await import(`${project}/queue.mjs`);
  });
  afterAll(() => rmSync(project, { recursive: true }));

  const failedJobsOf = (kv) => Array.fromAsync(kv.list(["failed-jobs"]), (entry) => entry.json());
  const untilEmpty = (kv) => until(async () => (await kv.count(["jobs"])) === 0);
  function startWorkers(kv, count, handle, options) {
    const stop = new AbortController();
    const settings = { signal: stop.signal, timeoutMs: WAIT_MS, ...options };
    const workers = Array.from({ length: count }, () => queue.work(kv, handle, settings));
    return {
      async [Symbol.asyncDispose]() {
        stop.abort();
        await Promise.all(workers);
      },
    };
  }

  test("ends by itself", async () => {
    const child = Bun.spawn([RUNTIME, "queue.mjs"], { cwd: project });
    const output = await child.stdout.text();
    expect(
      output
        .match(/succeeded|failed|gave up/g)
        .sort()
        .join(),
    ).toBe("failed,failed,failed,failed,gave up,succeeded,succeeded");
    expect(await child.exited).toBe(0);
  });

  test("gives each job to one worker, and sends no request while it waits", async () => {
    await using kv = await open(":memory:", { timeout: WAIT_MS });
    const handled = [];
    const list = spyOn(kv, "list");
    await queue.add(kv, "in a year", { delayMs: 365 * 86_400_000 });
    await using _workers = startWorkers(kv, 4, ({ data }) => handled.push(data));
    for (let count = 0; count < 20; count++) await kv.put("other", "");
    expect(list).toHaveBeenCalledTimes(4);
    const numbers = Array.from({ length: 50 }, (_, number) => number);
    await kv.transaction(async (t) => {
      for (const number of numbers) await queue.add(t, number);
    });
    await until(async () => (await kv.count(["jobs"])) === 1);
    expect(handled.sort((a, b) => a - b)).toEqual(numbers);
  });

  test("delays a job, doubles the delay of each retry, and keeps the last error", async () => {
    await using kv = await open(":memory:", { timeout: WAIT_MS });
    const times = [Date.now()];
    await queue.add(kv, "job", { delayMs: 50 });
    const fail = ({ attempts }) => {
      times.push(Date.now());
      throw new Error(`failure ${attempts}`);
    };
    await using _workers = startWorkers(kv, 2, fail, { attemptsMax: 3, backoffMs: 100 });
    await untilEmpty(kv);
    expect([50, 100, 200].map((ms, i) => times[i + 1] - times[i] >= ms)).not.toContain(false);
    expect(await failedJobsOf(kv)).toMatchObject([{ attempts: 3, error: "Error: failure 3" }]);
  });

  test("repeats the job of a killed worker, and gives up on one that kills them all", async () => {
    const store = `${project}/store`;
    await using kv = await open(store, { timeout: WAIT_MS });
    await queue.add(kv, "once");
    await queue.add(kv, "always");
    const body = `
      const { work } = await import("./queue.mjs");
      await work(kv, async ({ data, attempts }) => {
        if (data === "always" || attempts === 1) process.kill(process.pid, "SIGKILL");
        await kv.put("done", data);
      }, { attemptsMax: 3, timeoutMs: 200 });`;
    for (let kills = 0; kills < 4; kills++)
      expect(await startProgram(project, store, body).exited).toBe("SIGKILL");
    const last = startProgram(project, store, body);
    await untilEmpty(kv);
    last.child.kill();
    await last.exited;
    expect((await kv.get("done")).value).toBe("once");
    expect(await failedJobsOf(kv)).toMatchObject([{ data: "always", attempts: 3 }]);
  });
});
