// The rules that an archive relies on, held by every kind of store: a directory, the one that tests use, and servers
// with S3's API.

import { afterAll, describe, expect, test } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openObjectStore } from "../../src/io/bun/index.ts";
import { awsSettings } from "../../src/io/bun/stores/aws-settings.ts";
import { S3Store } from "../../src/io/bun/stores/s3-store.ts";
import { type ObjectStore, ObjectStoreError } from "../../src/io/index.ts";
import { FaultStore } from "../../src/io/testing/fault-store.ts";
import { describeWithProgram } from "../other-program.ts";
import { BUCKET, type S3Program, startS3 } from "./s3-server.ts";
import { withRetries } from "./with-retries.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-store-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function holdsTheRules(store: ObjectStore): Promise<void> {
  const bytes = new Uint8Array(300_000).map((_, i) => i * 7);
  expect(await store.read("a/log/1")).toBeNull();
  expect(await store.list("a/")).toEqual([]);
  const both = await Promise.all([1, 2].map((i) => store.create("a/log/1", bytes.subarray(i))));
  expect(both.toSorted()).toEqual([false, true]);
  const winner = both[0] ? 1 : 2;
  expect(await store.read("a/log/1")).toEqual(bytes.subarray(winner));
  for (const name of ["a/log/3", "a/log/2", "a/part/9", "b/log/1"]) {
    expect(await store.create(name, new Uint8Array([1]))).toBe(true);
  }
  expect(await store.create("a/none", new Uint8Array(0))).toBe(true);
  expect([await store.read("a/none"), await store.create("a/none", bytes)]).toEqual([
    new Uint8Array(0),
    false,
  ]);
  await store.remove("a/none");
  expect(await store.list("a/l")).toMatchObject([
    { name: "a/log/1", bytes: bytes.length - winner },
    { name: "a/log/2", bytes: 1 },
    { name: "a/log/3", bytes: 1 },
  ]);
  await store.remove("a/log/2");
  await store.remove("a/log/2");
  expect((await store.list("")).map(({ name }) => name)).toEqual([
    ...["a/log/1", "a/log/3", "a/part/9", "b/log/1"],
  ]);
}

/** Repeats the checks below another prefix: SeaweedFS refuses some writes in the first seconds after its start. */
async function holdsTheRulesSoon(open: (prefix: string) => ObjectStore): Promise<void> {
  for (let round = 1; ; round++) {
    try {
      return await holdsTheRules(open(`round/${round}/`));
    } catch (error) {
      if (round === 5 || !String(error).includes("500 InternalError")) throw error;
    }
  }
}

describe("stores of objects", () => {
  test("a directory", () =>
    holdsTheRules(openObjectStore(`file://${directory}/x`, "") as ObjectStore));
  test("a directory with a folder of others, and a file that another member just removed", async () => {
    const store = openObjectStore(`file://${directory}/y`, "") as ObjectStore;
    await store.create("a/log/1", new Uint8Array(1));
    symlinkSync("gone", `${directory}/y/a/log/2`);
    const closed = `${directory}/y/lost+found`;
    mkdirSync(closed, { mode: 0 });
    expect(await store.list("a")).toMatchObject([{ name: "a/log/1", bytes: 1 }]);
    chmodSync(closed, 0o700);
  });
  test("the store for tests", () => holdsTheRules(new FaultStore()));
  test("a bucket out of reach says which server was asked", async () => {
    const settings = (endpoint: string) => () =>
      awsSettings({
        AWS_ACCESS_KEY_ID: "a",
        AWS_SECRET_ACCESS_KEY: "b",
        AWS_ENDPOINT_URL: endpoint,
      });
    const store = new S3Store({
      bucket: BUCKET,
      prefix: "",
      settings: settings("http://127.0.0.1:1"),
    });
    await expect(withRetries(store).list("a/")).rejects.toThrow(
      /a\/: http:\/\/127\.0\.0\.1:1: cannot connect/,
    );
  });
  test("an address must name one", () => {
    for (const address of ["", "/tmp/x", "file://x", "s3://", "s3://ab", "http://a/b"]) {
      expect(openObjectStore(address, "")).toContain("is neither");
    }
  });
});

for (const program of ["minio", "weed"] as const satisfies S3Program[]) {
  describeWithProgram(program, "conda-forge", `${program}, with S3's API`, () => {
    test("holds the rules, and refuses wrong credentials", async () => {
      const server = await startS3(program);
      try {
        const settings = (environment: Record<string, string>) => () =>
          awsSettings({ ...environment, AWS_ENDPOINT_URL: server.endpoint });
        const own = { bucket: BUCKET, settings: settings(server.environment) };
        await holdsTheRulesSoon((prefix) => withRetries(new S3Store({ ...own, prefix })));
        const stranger = { ...server.environment, AWS_SECRET_ACCESS_KEY: "wrong" };
        const refused = new S3Store({ ...own, prefix: "", settings: settings(stranger) });
        const failure = await withRetries(refused)
          .read("a/log/1")
          .catch((error: unknown) => error);
        expect(failure).toBeInstanceOf(ObjectStoreError);
        expect(String(failure)).toContain("403");
      } finally {
        await server.stop();
      }
    });
  });
}
