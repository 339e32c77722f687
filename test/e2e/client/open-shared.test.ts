// The option `shared` of `open`, with real programs. test/simulation/sharing tests its protocol.
import { afterAll, expect, spyOn, test } from "bun:test";
import { copyFileSync, rmSync } from "node:fs";
import { open } from "../../../src/client/embed/main.ts";
import { DrivenProgram } from "../../support/driven-program.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { until } from "../../support/until.ts";
import { createProject, processesWith } from "../../support/user-project.ts";
import { S3StandIn } from "../archive/s3-stand-in.ts";

const STORE = "s3://bucket/store";
const SHARED = { shared: true, timeout: WAIT_MS };
/** Runs a command in a mount namespace of its own, in which the root and the temporary directory are read-only. */
const READ_ONLY = [
  ...["unshare", "--mount", "sh", "-ec"],
  'for path in /tmp "$PWD"; do mount --rbind "$path" "$path"; mount -o remount,bind,ro "$path"; done; ' +
    'mount -o remount,bind,ro /; cd "$PWD"; exec "$@"',
  "sh",
];

let project;
long.beforeAll(async () => {
  project = await createProject();
});
afterAll(() => project && rmSync(project, { recursive: true }));

const start = ({ environment }, options) =>
  new DrivenProgram(project, environment).open(STORE, options);

test("the option is checked for a bucket, and has no effect elsewhere", async () => {
  using warn = spyOn(console, "warn");
  const signal = AbortSignal.abort();
  for (const location of [":memory:", "http://127.0.0.1:1"]) {
    for (const shared of [true, false]) await (await open(location, { shared, signal })).close();
  }
  await expect(open(STORE, { shared: "true", signal })).rejects.toThrow("true or false");
  expect(warn).not.toHaveBeenCalled();
});

long
  .needs("linux")
  .test.concurrent("programs share keys, watches, locks and the history", async () => {
    await using bucket = new S3StandIn();
    using first = await start(bucket, { ...SHARED, history: "1h" });
    await first.run('{ await kv.lock("job", { ttl: "5s" }); }');
    using second = await start(bucket, { ...SHARED, history: "2s" });
    const watched = second.run(
      '{ for await (const { entry } of kv.watch("n", { after: 1 })) return entry.text(); }',
    );
    const values = await Promise.all(
      [first, second, first, second].map((each) => each.run('kv.increment("n")')),
    );
    expect([values.sort(), await watched]).toEqual([[1, 2, 3, 4], "1"]);
    await until(() => second.errors.includes("keeps its longer history of 1h"));
    await expect(second.open(STORE, {})).rejects.toThrow(
      'already has the bucket open with the option "shared"',
    );
    first.signal("SIGKILL");
    await second.run('{ await kv.lock("job"); await kv.close(); }');
    await second.open(STORE, {});
    expect(await second.run('kv.increment("n")')).toBe(5);
  });

long
  .needs("linux", "root", "unshare")
  .test.concurrent("the example handles each webhook once, on frozen instances", async () => {
    await using bucket = new S3StandIn();
    using running = new DisposableStack();
    copyFileSync(`${repositoryDirectory}/examples/webhook.mjs`, `${project}/webhook.mjs`);
    const env = { ...bucket.environment, STORE };
    const instances = [0, 1, 2].map(() => running.use(new DrivenProgram(project, env, READ_ONLY)));
    const written = await instances[0].attempt(
      '(await import("node:fs")).writeFileSync("file", "")',
    );
    expect(written.error).toContain("EROFS");
    const invoke = async (instance, id) => {
      const event = JSON.stringify({ body: JSON.stringify({ id, amount: id }) });
      instance.signal("SIGCONT");
      const { body } = await instance.run(
        `(await import("${project}/webhook.mjs")).handler(${event})`,
      );
      instance.signal("SIGSTOP");
      return body;
    };
    for (let id = 1; id <= 20; id++) {
      const bodies = await Promise.all([id, id + 1].map((at) => invoke(instances[at % 3], id)));
      expect(bodies.sort()).toEqual(["duplicate", "handled"]);
    }
    using reader = await start(bucket, SHARED);
    expect(await reader.run('(await kv.get("total")).text()')).toBe("210");
  });

long
  .needs("linux")
  .test.concurrent("a program forgets a wrong date, but not which store it has used", async () => {
    await using bucket = new S3StandIn();
    const location = `s3://bucket/${crypto.randomUUID()}`;
    const join = () => new DrivenProgram(project, bucket.environment).open(location, SHARED);
    using first = await join();
    await first.run('void (await kv.put("a", "1"))');
    const [member] = processesWith(`--archive=${location}`);
    bucket.aheadMs = 86_400_000;
    await first.run('void (await kv.get("a"))');
    bucket.aheadMs = 0;
    using second = await join();
    await second.run('{ await kv.put("b", "2", { ttl: "1h" }); await kv.close(); }');
    expect(await first.run('(await kv.get("b"))?.text()')).toBe("2");
    process.kill(member, "SIGKILL");
    bucket.objects.clear();
    await second.open(location, SHARED);
    await second.run('void (await kv.get("a"))');
    await expect(first.run('kv.get("a")')).rejects.toThrow("was deleted or replaced");
  });
