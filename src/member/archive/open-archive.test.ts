import { afterAll, expect, spyOn, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { relative } from "node:path";
import { logName } from "../../archive/format/names.ts";
import { promoteCommand } from "../../archive/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { ObjectStoreError, silentLogger } from "../../io/index.ts";
import { openArchiveAt } from "./open-archive.ts";

const work = mkdtempSync(`${tmpdir()}/cairn-open-archive-`);
afterAll(() => rmSync(work, { recursive: true }));

async function open(archive, flags = {}, userId = undefined) {
  const unset = { "archive-endpoint": "", "archive-key-file": "", "archive-key-command": "" };
  const place = { archive, ...unset, ...flags };
  const use = { isCommand: true, userId };
  return (await openArchiveAt(place, new BunClock(), silentLogger, use)).files;
}

test("a printed command has the address, the endpoint and the key file, but no secret", async () => {
  const key = Buffer.alloc(32, 1).toString("base64");
  writeFileSync(`${work}/key`, key);
  const printed = async (...args) => promoteCommand((await open(...args)).target, "T");
  const endpoint = { "archive-endpoint": "http://127.0.0.1:1" };
  expect(await printed("s3://bucket/a b?region=x", endpoint)).toMatch(
    /^(AWS_PROFILE=\S* )?cairn archive promote 's3:\/\/bucket\/a b\?region=x' --timeline T --archive-endpoint http:\S+:1$/,
  );
  expect(await printed("s3://bucket/a")).toStartWith("ETCD_ARCHIVE_ENDPOINT= AWS_ENDPOINT_URL_S3=");
  const command = `cairn archive promote file://${work} --timeline T`;
  const keyFile = { ...endpoint, "archive-key-file": relative(".", `${work}/key`) };
  expect(await printed(`file://${work}`, keyFile)).toBe(
    `${command} --archive-key-file ${work}/key`,
  );
  expect(await printed(`file://${work}`, { "archive-key-command": `echo ${key}` })).toBe(command);
});

test.each([
  ["its owner", true],
  ["another user", false],
  ["a reader who may not write", false],
])("a corrupt object that %s reads gets a note: %p", async (reader, hasNote) => {
  const [directory, timeline] = [mkdtempSync(`${work}/`), "0000000000000005-0001"];
  mkdirSync(`${directory}/timelines`);
  const userId = process.getuid() + (reader === "another user" ? 1 : 0);
  const files = await open(`file://${directory}`, {}, userId);
  const name = logName(timeline, 1);
  await files.store.create(name, Uint8Array.of(1));
  using create = spyOn(files.store, "create");
  if (reader.endsWith("write")) create.mockRejectedValue(new ObjectStoreError("denied"));
  await expect(files.log({ name, first: 1, last: 1 })).rejects.toThrow("is corrupt");
  expect(existsSync(`${directory}/${timeline}/corrupt`)).toBe(hasNote);
});
