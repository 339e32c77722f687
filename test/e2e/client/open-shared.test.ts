// The option `shared` of `open`, with real programs. test/simulation/sharing tests its protocol.
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { startMember } from "../../../src/client/embed/index.ts";
import { open } from "../../../src/client/embed/main.ts";
import { SystemClock, silentLogger } from "../../../src/io/index.ts";
import { openArchiveAt } from "../../../src/member/archive/index.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { until } from "../../support/until.ts";
import { createProject, processesWith } from "../../support/user-project.ts";
import { warningsOf } from "../../support/warnings.ts";
import { SharedSite } from "./shared-site.ts";

const INCREMENT = 'kv.increment("n")';
const textOf = (program, key) => program.run(`(await kv.get("${key}"))?.text() ?? null`);
const put = (program, key, value, options = {}) =>
  program.run(`void (await kv.put(...${JSON.stringify([key, value, options])}))`);
const errorOf = async (program, code) => (await program.attempt(code)).error;

/** Lets the members of this process use the stand-in. */
function useEnvironment({ environment }) {
  const restore = new DisposableStack();
  for (const [name, value] of Object.entries(environment)) {
    restore.adopt(process.env[name], (old) => {
      if (old === undefined) delete process.env[name];
      else process.env[name] = old;
    });
    process.env[name] = value;
  }
  return restore;
}

/** Writes until a segment with only new commits has been removed, so that idle programs must download the store again. */
async function outlastRetention({ bucket }, writer) {
  const fill = () => put(writer, "filler", "x".repeat(17_000));
  const segments = () => bucket.names("/shared/").filter((name) => /\d-\w{24}$/.test(name));
  for (let count = 0; count < 4; count++) await fill();
  const old = segments();
  expect(old).not.toEqual([]);
  await until(() => fill().then(() => old.every((name) => !bucket.objects.has(name))));
}

/** Writes values of 1 MB to new keys, and returns the first error with the number of writes before it. */
async function fillUp(program, countMax) {
  for (let count = 0; count < countMax; count++) {
    const error = await errorOf(program, `void (await kv.put("big/${count}", "x".repeat(1e6)))`);
    if (error !== undefined) return { error, count };
  }
  throw new Error("no write was rejected");
}

test("wrong options and mixed modes are rejected", async () => {
  await using site = new SharedSite();
  using _ = useEnvironment(site.bucket);
  const failureOf = (options) => open(site.location, options).catch(({ message }) => message);
  expect(await failureOf({ shared: "true" })).toContain("true or false");
  for (const shared of [true, false]) {
    await using _kv = await open(site.location, { shared });
    expect(await failureOf({ shared: !shared })).toContain(
      `open ${shared ? "with" : "without"} the option "shared"`,
    );
  }
});

test("even the first lease of a program costs only the commit of its grant", async () => {
  await using site = new SharedSite();
  using _ = useEnvironment(site.bucket);
  await using kv = await open(site.location, { shared: true, timeout: WAIT_MS });
  await kv.put("a", "1");
  let commits = 0;
  site.bucket.onRequest = (kind, { headers }) => {
    if (kind === "PUT" && headers.has("if-match")) commits++;
  };
  await kv.lease("1h");
  expect(commits).toBe(1);
});

test("an announced expiration causes one warning for each archive, unless it concerns a probe", async () => {
  await using site = new SharedSite();
  using _ = useEnvironment(site.bucket);
  site.bucket.expiring = /\/(?:base|clock)\//;
  const warnings = [];
  const logger = { ...silentLogger, warn: (message) => warnings.push(message) };
  const place = {
    archive: site.location,
    "archive-endpoint": "",
    "archive-key-file": "",
    "archive-key-command": "",
  };
  for (const operation of ["create", "read"]) {
    const { store, expirationWarning } = await openArchiveAt(place, new SystemClock(), logger);
    for (const name of ["clock/1", "t/log/1"]) await store[operation](name, Uint8Array.of(1));
    expect(expirationWarning()).toBeNull();
    await store[operation]("t/base/1", Uint8Array.of(1));
    expect(warnings).toEqual([expirationWarning()]);
  }
  expect(warnings[0]).toMatch(/lifecycle rule.*t\/base\/1.*tidy/);
});

long.test.each([true, false])(
  "a lifecycle rule prevents only a new store, and its warning reaches onError (shared: %p)",
  async (shared) => {
    await using site = new SharedSite();
    using _ = useEnvironment(site.bucket);
    const errors = [];
    const options = { shared, timeout: WAIT_MS, onError: ({ message }) => errors.push(message) };
    site.bucket.expiring = /./;
    for (let attempt = 0; attempt < 2; attempt++) {
      await using refused = await open(site.location, options);
      expect(await refused.put("k", "v").catch(String)).toContain("lifecycle rule");
    }
    site.bucket.expiring = /^$/;
    {
      await using kv = await open(site.location, options);
      await kv.put("k", "v");
    }
    errors.length = 0;
    site.bucket.expiring = /./;
    await using kv = await open(site.location, options);
    expect((await kv.get("k")).value).toBe("v");
    await until(() => errors.some((message) => message.includes("lifecycle rule")));
  },
);

long.needs("POSIX").describe("the option shared", () => {
  let project;
  beforeAll(async () => {
    project = await createProject();
  });
  afterAll(() => rmSync(project, { recursive: true }));

  test("has no effect for a directory, memory or a cluster", async () => {
    await using member = await startMember();
    using warn = spyOn(console, "warn");
    for (const location of [`${project}/plain`, ":memory:", member.url]) {
      await using first = await open(location, { shared: true, idempotencyKeys: true });
      await using second = await open(location);
      expect([await first.increment("n"), await second.increment("n")]).toEqual([1, 2]);
    }
    expect(warningsOf(warn)).toEqual([]);
  });

  test("is refused for other services, and each kind of store refuses the other", async () => {
    for (const shared of [true, false]) {
      await using site = new SharedSite(project);
      const url = site.bucket.environment.AWS_ENDPOINT_URL;
      const program = await site.start({ shared }, { STORAGE_EMULATOR_HOST: url });
      await program.run(`{ await ${INCREMENT}; await kv.close(); }`);
      const stored = () => [...site.bucket.objects].filter(([name]) => !name.includes("/clock/"));
      const before = stored();
      const other = `(await open("${site.location}", { shared: ${!shared} })).get("n")`;
      expect(await errorOf(program, other)).toMatch(/the option.*shared.*export/);
      const foreign = 'open("gs://bucket/store", { shared: true })';
      expect(await errorOf(program, foreign)).toContain("cannot be shared, because");
      expect(stored()).toEqual(before);
    }
  });

  test("two programs share keys, transactions, lists, watches and TTLs", async () => {
    await using site = new SharedSite(project);
    const [first, second] = await Promise.all([site.start(), site.start()]);
    const race = async (code) =>
      (await Promise.all([first, second, first, second].map((each) => each.run(code)))).sort();
    const watched = second.run(`{
      const seen = [];
      for await (const { type, entry } of kv.watch("t", { after: 1 })) {
        if (type === "delete") return seen;
        seen.push(entry.text());
      }
    }`);
    expect(await race(INCREMENT)).toEqual([1, 2, 3, 4]);
    const append = `kv.transaction(async (t) => {
      const text = ((await t.get("t"))?.text() ?? "") + "x";
      t.put("t", text);
      t.put("list/" + text, text);
      return text;
    })`;
    const texts = ["x", "xx", "xxx", "xxxx"];
    expect(await race(append)).toEqual(texts);
    expect(await first.run('kv.delete("t")')).toBe(true);
    expect(await watched).toEqual(texts);
    const list =
      '{ const all = []; for await (const entry of kv.list("list/")) all.push(entry.text()); return all; }';
    expect(await second.run(list)).toEqual(texts);

    await put(first, "session", "1", { ttl: "1h" });
    first.signal("SIGKILL");
    site.bucket.aheadMs = 50 * 60_000;
    expect(await textOf(second, "session")).toBe("1");
    site.bucket.aheadMs = 61 * 60_000;
    expect(await textOf(second, "session")).toBeNull();
  });

  test.each([
    ["a lock", 'await kv.lock("job", { ttl: "1h" })'],
    [
      "an election",
      '(await kv.elect("job", "me", { ttl: "1h" })[Symbol.asyncIterator]().next()).value',
    ],
  ])("a frozen program loses %s, and its fence rejects its writes", async (_name, acquisition) => {
    await using site = new SharedSite(project);
    const [first, second] = await Promise.all([site.start(), site.start()]);
    const acquire = `(globalThis.held = ${acquisition}).token`;
    const write = '(await kv.if(held.fence, (t) => t.put("a", "1"))).succeeded';
    const token = await first.run(acquire);
    expect(await second.run('kv.tryLock("job")')).toBeNull();
    expect(await first.run(write)).toBe(true);
    first.signal("SIGSTOP");
    site.bucket.aheadMs = 30 * 60_000;
    const next = second.run(acquire);
    await until(async () => (await second.run('kv.count("job/")')) === 2);
    site.bucket.aheadMs = 61 * 60_000;
    expect(await next).toBeGreaterThan(token);
    first.signal("SIGCONT");
    expect([await first.run(write), await second.run(write)]).toEqual([false, true]);
  });

  test("a lock costs three commits, and a false condition none", async () => {
    await using site = new SharedSite(project);
    const program = await site.start();
    await put(program, "a", "1");
    let commits = 0;
    site.bucket.onRequest = (kind, { headers }) => {
      if (kind === "PUT" && headers.has("if-match")) commits++;
    };
    await program.run('(await kv.lock("job", { ttl: "1h" })).release()');
    expect(commits).toBe(3);
    const create = 'kv.if(kv.version("a").is(0), (t) => t.put("a", "2", { ttl: "1h" }))';
    expect((await program.run(create)).succeeded).toBe(false);
    expect(commits).toBe(3);
  });

  test("a throttled write fails with its cause, and ctl prints it", async () => {
    await using site = new SharedSite(project);
    const program = await site.start();
    await put(program, "a", "1", { ttl: "1h" });
    const slowDown = () => new Response("<Error><Code>SlowDown</Code></Error>", { status: 503 });
    site.bucket.onRequest = slowDown;
    const { error, mayHaveHappened } = await program.attempt('kv.put("a", "2", { timeout: "9s" })');
    expect([error, mayHaveHappened]).toEqual([expect.stringContaining("SlowDown"), false]);
    site.bucket.onRequest = (kind) => (kind === "PUT" ? slowDown() : null);
    const { stderr } = await site.attempt("ctl", `--endpoints=${site.location}`, "put", "a", "3");
    expect(stderr).toMatch(/^Warning: .*SlowDown/);
  });

  test("no call fails across a new download", async () => {
    await using site = new SharedSite(project);
    const [writer, sleeper] = await Promise.all([
      site.start(),
      site.start({}, { AWS_ACCESS_KEY_ID: "sleeper" }),
    ]);
    let downloads = 0;
    site.bucket.onRequest = (kind, { url, headers }) => {
      if (kind === "GET" && url.endsWith(".0") && headers.get("authorization").includes("sleeper"))
        downloads++;
    };
    const key = 'key: Buffer.from("raw")';
    const calls = [
      INCREMENT,
      `kv.etcd.put({ ${key} })`,
      `kv.etcd.range({ ${key}, serializable: true })`,
      `kv.etcd.range({ ${key} })`,
      "kv.etcd.status()",
      'kv.transaction(async (t) => t.put("t", String(await t.get("t"))))',
      'kv.lock("job", { ttl: "1h" }).then((lock) => lock.release())',
    ];
    const successes = calls.map(() => 0);
    const call = (at) => sleeper.run(`void (await ${calls[at]})`).then(() => successes[at]++);
    await call(0);
    for (const leading of [0, 1, 3]) {
      sleeper.signal("SIGSTOP");
      // A program relies on a head that it saw within the last second, and no real retention is that short.
      const staleMs = performance.now() + 1100;
      await outlastRetention(site, writer);
      await until(() => performance.now() > staleMs);
      sleeper.signal("SIGCONT");
      downloads = 0;
      let isDone = false;
      const first = call(leading).finally(() => {
        isDone = true;
      });
      await Promise.all([first, ...calls.map((_, at) => until(() => call(at).then(() => isDone)))]);
      expect(downloads).toBe(1);
    }
    expect(await textOf(writer, "n")).toBe(String(successes[0]));
    expect(await writer.run('(await kv.get("raw")).version')).toBe(successes[1]);
  });

  test("a killed member rejoins only the same store", async () => {
    await using site = new SharedSite(project);
    const members = () => processesWith(`--archive=${site.location}`);
    const program = await site.start();
    await program.run(INCREMENT);
    process.kill(members()[0], "SIGKILL");
    expect(await textOf(program, "n")).toBe("1");
    const [member] = members();
    site.bucket.objects.clear();
    const founder = await site.start();
    await put(founder, "n", "7");
    process.kill(member, "SIGKILL");
    for (const code of ['kv.get("n")', INCREMENT])
      expect(await errorOf(program, code)).toContain("was removed, replaced");
    expect(await textOf(founder, "n")).toBe("7");
  });

  test("a read-only program reads, and gets the cause beside an overdue key", async () => {
    await using site = new SharedSite(project);
    await put(await site.start(), "a", "1", { ttl: "1h" });
    site.bucket.onRequest = (kind) =>
      kind === "PUT"
        ? new Response("<Error><Code>AccessDenied</Code></Error>", { status: 403 })
        : null;
    const reader = await site.start();
    expect(await textOf(reader, "a")).toBe("1");
    site.bucket.aheadMs = 61 * 60_000;
    expect(await errorOf(reader, 'kv.get("a")')).toMatch(/AccessDenied.*s3:PutObject/);
    site.bucket.onRequest = () => {};
    expect(await textOf(reader, "a")).toBeNull();
  });

  test("programs and ctl grant the minimum TTL that the format states", async () => {
    const page = readFileSync(
      `${repositoryDirectory}/docs/internals/formats/shared-store.md`,
      "utf8",
    );
    const [, seconds] = /minimum TTL of a lease is (\d+) s/.exec(page);
    await using site = new SharedSite(project);
    const program = await site.start();
    expect(await program.run("String((await kv.etcd.leaseGrant({ TTL: 1 })).TTL)")).toBe(seconds);
    expect(await site.ctl("lease", "grant", "1")).toContain(`TTL(${seconds}s)`);
  });

  test("only ctl shortens the history", async () => {
    await using site = new SharedSite(project);
    await (await site.start({ history: "2h" })).run(INCREMENT);
    const second = await site.start({ history: "1h" });
    await second.run(INCREMENT);
    await until(() => second.errors.includes("keeps its longer history of 2h"));
    await site.ctl("config", "set", "auto-compaction-retention", "1h");
    expect(await site.ctl("config", "list")).toMatch(/auto-compaction-retention\W+1h/);
  });

  test("a full store names its remedy, and ctl defrag shrinks it", async () => {
    await using site = new SharedSite(project);
    const program = await site.start();
    const { error, count } = await fillUp(program, 20);
    expect(error).toContain("config set quota-backend-bytes");
    expect(count).toBeWithin(14, 17);
    await site.ctl("config", "set", "quota-backend-bytes", "32MiB");
    await program.run('{ await kv.get("a"); await kv.put("big/more", "x".repeat(1e6)); }');
    expect(await program.run('kv.deleteAll("big/")')).toBe(count + 1);
    await site.ctl("compact", await program.run('String((await kv.put("a", "1")).revision)'));
    const parts = () => site.bucket.names(".");
    const before = parts();
    await site.ctl("defrag");
    expect(parts().filter((name) => !before.includes(name))).toHaveLength(1);
    expect(await textOf(await site.start(), "a")).toBe("1");
  });

  test("keys move in and out, and a snapshot is restored through a directory", async () => {
    await using site = new SharedSite(project);
    await using target = new SharedSite(project);
    const early = await site.attempt("ctl", `--endpoints=${site.location}`, "put", "a", "1");
    expect([early.stderr, site.bucket.names("")]).toEqual([
      expect.stringContaining("first call"),
      [],
    ]);
    const program = await site.start();
    await put(program, "a", "1", { ttl: "1h" });
    await site.ctl("put", "b", "2");
    expect(await textOf(program, "b")).toBe("2");

    await site.ctl("snapshot", "save", "backup.db");
    await site.run("util", "snapshot", "restore", "backup.db", "--data-dir", "restored");
    await site.run("ctl", "--endpoints", "./restored", "export", "--prefix", "", "keys.ndjson");
    const successor = await target.start();
    expect(await textOf(successor, "a")).toBeNull();
    await target.ctl("import", "keys.ndjson", "--yes");
    expect(await target.ctl("get", "--prefix", "")).toBe("a\n1\nb\n2\n");
    expect((await target.ctl("export", "--prefix", "")).match(/"key":"[ab]"/g)).toHaveLength(2);
    target.bucket.aheadMs = 70 * 60_000;
    expect([await textOf(successor, "a"), await textOf(successor, "b")]).toEqual([null, "2"]);

    await using unshared = new SharedSite(project);
    using _ = useEnvironment(unshared.bucket);
    await (
      await startMember({ dataDir: `${project}/restored`, archive: unshared.location })
    ).stop();
    expect(await textOf(await unshared.start({ shared: false }), "b")).toBe("2");
  });

  test("archive verify names each missing or corrupt object", async () => {
    await using site = new SharedSite(project);
    await put(await site.start(), "a", "x".repeat(17_000));
    await site.ctl("defrag");
    expect(await site.run("archive", "verify", site.location)).toContain("whole");
    const { stdout } = await site.attempt("ctl", `--endpoints=${site.location}`, "doctor");
    expect(stdout).not.toContain("--unsafe-no-fsync");
    const { objects } = site.bucket;
    const names = site.bucket.names("/0-");
    expect(names).toHaveLength(2);
    for (const name of names) {
      const object = objects.get(name);
      const body = object.body.with(-1, ~object.body.at(-1));
      for (const corrupt of [() => objects.delete(name), () => objects.set(name, { body })]) {
        corrupt();
        const { code, stderr } = await site.attempt("archive", "verify", site.location);
        expect([code, stderr]).toEqual([1, expect.stringContaining(name.split("/").at(-1))]);
      }
      objects.set(name, object);
    }
  });

  needs("linux").test("Lambda's variable limits the memory", async () => {
    await using site = new SharedSite(project);
    const program = await site.start({}, { AWS_LAMBDA_FUNCTION_MEMORY_SIZE: "256" });
    await program.run(INCREMENT);
    await site.ctl("config", "set", "quota-backend-bytes", "1GiB");
    const { error, count } = await fillUp(program, 256);
    expect(error).toContain("memory");
    expect(count).toBeGreaterThan(16);
  });

  test("a lost execute bit names its remedy", async () => {
    using cleanup = new DisposableStack();
    const unzipped = cleanup.adopt(await createProject(), (path) =>
      rmSync(path, { recursive: true }),
    );
    const executable = `${unzipped}/node_modules/cairn-kv/lib/cairn`;
    rmSync(executable);
    writeFileSync(executable, "", { mode: 0o644 });
    await using site = new SharedSite(unzipped);
    expect(await site.start().catch(String)).toMatch(/lib\/cairn.*chmod 755/);
  });
});
