// The shared stores that releases wrote open whole. They are in test/support/fixtures/released, with a README.
import { afterAll, expect } from "bun:test";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { createProject } from "../../support/user-project.ts";
import { SharedSite } from "../client/shared-site.ts";

const FIXTURES = join(repositoryDirectory, "test", "support", "fixtures", "released");
const pathOf = (release) => join(FIXTURES, release, "shared.json.gz");
/** The revision at which the release has also recorded the contents. */
const PAST_REVISION = 40;

let project;
afterAll(() => project && rmSync(project, { recursive: true }));

/** Returns the number of keys at a revision, and a digest of their values and revisions. */
async function digestAt(program, revision) {
  const rows =
    await program.run(`(await kv.etcd.range({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]), revision: ${revision} }))
    .kvs.map((kv) => [
      ...[kv.key, kv.value].map((bytes) => Buffer.from(bytes).toString("base64")),
      ...[kv.createRevision, kv.modRevision, kv.version].map(String),
    ])`);
  return [rows.length, createHash("sha256").update(JSON.stringify(rows)).digest("hex")];
}

for (const release of readdirSync(FIXTURES).filter((name) => existsSync(pathOf(name)))) {
  long
    .needs("POSIX")
    .test(`the shared store of ${release} opens whole, and accepts writes`, async () => {
      project ??= await createProject();
      const { want, objects } = JSON.parse(gunzipSync(readFileSync(pathOf(release))));
      await using site = new SharedSite(project);
      site.location = "s3://bucket/store";
      const time = new Date().toISOString();
      for (const [name, base64] of objects) {
        site.bucket.objects.set(name, { body: Buffer.from(base64, "base64"), time });
      }
      const program = await site.start({ history: "87600h" });
      expect({
        now: await digestAt(program, 0),
        past: await digestAt(program, PAST_REVISION),
      }).toEqual(want);
      expect(await program.run('kv.increment("counter")')).toBe(2);
    });
}
