// `restore` and `import` on the locations of `open`.
import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { attachTool } from "../../../src/client/embed/tool.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { contentOf, failureOf, StoreSite } from "./store-site.ts";

const BUCKET = "s3://bucket/store";
const UNDO = "To undo the restore, run: ";

let site;
beforeEach(() => {
  site = new StoreSite();
});
afterEach(() => site[Symbol.asyncDispose]());

const keysOf = (count, value) => Array.from({ length: count }, (_, i) => [["k", i], value]);

long.describe("restore --at", () => {
  test.each([
    ["a directory", "store", {}, false],
    ["a directory with an archive", "store", { archive: "s3://bucket/backup" }, true],
    ["a bucket", BUCKET, {}, true],
    ["a shared bucket", BUCKET, { shared: true }, false],
  ])("previews, goes back and is undone on %s", async (_, name, options, isAtomic) => {
    await using kv = await site.open(name, { ...options, idempotencyKeys: true });
    await kv.put("a", "1");
    const { revision } = await kv.put("b", "1");
    await kv.put("a", "2");
    await kv.delete("b");
    await kv.put("c", "2");
    const preview = await site.ctl(name, `restore --at=${revision}`);
    expect(preview).toMatch(/add --yes.*exit 1$/s);
    expect(preview.includes("not atomic")).toBe(!isAtomic);
    expect(await contentOf(kv)).toBe("a=2,c=2");
    const done = await site.ctl(name, `restore --at=${revision} --yes`);
    expect(done).toEndWith("exit 0");
    expect(preview + done).not.toMatch(/cluster|undelete|--exact/);
    expect(await contentOf(kv)).toBe("a=1,b=1");
    expect(await site.follow(done, UNDO, "--yes")).toEndWith("exit 0");
    expect(await contentOf(kv)).toBe("a=2,c=2");
  });

  test("without an archive, continues with the command that it has printed", async () => {
    await using kv = await site.open("store");
    await kv.putMany(keysOf(2500, "good"));
    const { revision } = await kv.put("last", "good");
    await kv.putMany(keysOf(2500, "bad"));
    const first = await site.ctl("store", `restore --at=${revision} --yes`);
    // This is the state in which an interruption leaves the store.
    await kv.putMany(keysOf(2500, "bad").slice(1000));
    expect(await site.follow(first, "continue it with: ")).toMatch(/wrote 1500 keys.*exit 0$/s);
    expect(await contentOf(kv)).not.toContain("bad");
    expect(await site.follow(first, UNDO, "--yes")).toMatch(
      /wrote 2500 keys in 3 transactions.*exit 0$/s,
    );
  });

  test("without an archive, keeps to a lower limit of operations", async () => {
    await using kv = await site.open("store");
    const { revision } = await kv.put("a", "1");
    await kv.putMany(keysOf(300, "bad"));
    await site.ctl("store", "config set max-txn-ops 128");
    expect(await site.ctl("store", `restore --at=${revision} --yes`)).toEndWith("exit 0");
    expect(await contentOf(kv)).toBe("a=1");
  });

  test("without an archive, names only its own flags", async () => {
    await using kv = await site.open("store");
    const lease = await kv.lease("1m");
    const { revision } = await kv.put("a", "1", { lease });
    await lease.release();
    const preview = await site.ctl("store", `restore --at=${revision} --dry-run`);
    expect(preview).toMatch(/lease no longer exists or whose deadline has passed\n/);
    await kv.etcd.compact({ revision: revision + 1 });
    expect(await site.ctl("store", `restore --at=${revision}`)).toContain("use --from");
  });
});

test("a directory serves no keys until an interrupted --create is repeated", async () => {
  await site.write("source", {}, { a: "1" });
  await site.ctl("source", "snapshot save source.db");
  // This is all that the command does before it sends its source.
  const creation = { creates: true, flags: { "await-restore": "true" } };
  const tool = [`${repositoryDirectory}/dist/cairn`];
  await (await attachTool(site.locate("new"), tool, WAIT_MS, creation)).release();
  expect(await failureOf(site.write("new", {}, { b: "2" }))).toContain("restore --create");
  expect(await site.ctl("new", "restore --snapshot=source.db --create --yes")).toEndWith("exit 0");
  expect(await site.write("new", {}, { c: "3" })).toBe("a=1,c=3");
});

long.describe("--create", () => {
  test("leaves nothing behind if the source is unusable", async () => {
    await using kv = await site.open("source", { user: "root", password: "secret" });
    await kv.putMany(keysOf(2500, "value"));
    await site.ctl("source", "export --prefix k keys.ndjson");
    await kv.etcd.userAdd({ name: "root", password: "secret" });
    await kv.etcd.userGrantRole({ user: "root", role: "root" });
    await kv.etcd.authEnable();
    await site.ctl("source", "snapshot save auth.db --user=root:secret");
    for (const name of ["keys.ndjson", "auth.db"])
      writeFileSync(site.locate(`cut-${name}`), readFileSync(site.locate(name)).subarray(0, -20));
    for (const [line, cause] of [
      ["restore --snapshot=missing.db", "no such file"],
      ["restore --snapshot=cut-auth.db", "truncated"],
      ["restore --snapshot=auth.db", "add --with-users"],
      [`restore --snapshot=auth.db --with-users --bump-revision=${2 ** 53 - 1}`, "too large"],
      ["restore --from=s3://bucket/missing", "s3://bucket/missing"],
      ["import missing.ndjson", "no such file"],
      ["import cut-keys.ndjson", "truncated"],
      ["import cut-keys.ndjson --shared", "truncated"],
      ["import keys.ndjson --write-out=table", "simple or json"],
    ]) {
      for (const name of ["new/store", BUCKET]) {
        expect(await site.ctl(name, `${line} --create --yes`)).toContain(cause);
        expect([existsSync(site.locate("new")), site.bucket.names("")], line).toEqual([false, []]);
      }
    }
  });

  test("leaves a bucket that serves no keys if it fails, until it is repeated", async () => {
    await site.write("source", {}, { a: "1" });
    await site.ctl("source", "snapshot save source.db");
    const line = "restore --snapshot=source.db --create --yes";
    site.bucket.onRequest = (kind, { url }) =>
      kind === "PUT" && url.includes("/images/") ? new Response("", { status: 403 }) : undefined;
    expect(await site.ctl(BUCKET, line)).toEndWith("exit 1");
    site.bucket.onRequest = () => {};
    expect(await failureOf(site.write(BUCKET, {}, { b: "2" }))).toContain("restore --create");
    expect(await site.ctl(BUCKET, line)).toEndWith("exit 0");
    expect(await site.write(BUCKET, {}, { c: "3" })).toBe("a=1,c=3");
  });

  test("is needed to create a store, and moves one through every location", async () => {
    await site.write("first", {}, { a: "1" });
    await site.ctl("first", "snapshot save first.db");
    for (const flags of ["--yes", "--create", "--create --yes --dry-run"]) {
      for (const name of ["new", BUCKET])
        expect(await site.ctl(name, `restore --snapshot=first.db ${flags}`)).toContain(
          "does not contain",
        );
    }
    expect(await site.ctl(BUCKET, "restore --snapshot=first.db --create --yes")).toEndWith(
      "exit 0",
    );
    expect(await site.write(BUCKET, {}, { b: "2" })).toBe("a=1,b=2");
    await site.ctl(BUCKET, "export --prefix  keys.ndjson");
    const toShared = "import keys.ndjson --create --shared --yes";
    expect(await site.ctl(BUCKET, toShared)).toContain("a store that is not shared");
    const shared = "s3://bucket/shared";
    expect(await site.ctl(shared, "import keys.ndjson --shared")).toContain("requires --create");
    expect(await site.ctl(shared, toShared)).toEndWith("exit 0");
    expect(await site.write(shared, { shared: true }, { c: "3" })).toBe("a=1,b=2,c=3");
    await site.ctl(shared, "snapshot save shared.db");
    expect(await site.ctl("new", "restore --snapshot=shared.db --create --yes")).toEndWith(
      "exit 0",
    );
    expect(await site.write("new")).toBe("a=1,b=2,c=3");
    for (const name of ["new", BUCKET]) {
      const before = await site.write(name);
      const again = await site.ctl(name, "restore --snapshot=first.db --create --yes");
      expect([again, await site.write(name)]).toEqual([
        expect.stringContaining("already has keys"),
        before,
      ]);
    }
  });
});
