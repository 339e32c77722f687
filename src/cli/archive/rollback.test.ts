// A rollback of an archive whose latest objects are corrupt, with the command that a member without data advises.

import { afterAll, describe, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { long } from "../../../test/support/marks.ts";
import { mergedName } from "../../archive/format/names.ts";
import {
  ArchiveFiles,
  endOfTimeline,
  markCurrent,
  readCurrent,
  restoreDatabase,
} from "../../archive/index.ts";
import { restoreOptions } from "../../archive/testing/scripted-archive.ts";
import { ScriptedCluster } from "../../archive/testing/scripted-cluster.ts";
import { BunClock } from "../../io/bun/index.ts";
import { silentLogger } from "../../io/index.ts";
import { openArchiveAt } from "../../member/archive/index.ts";
import { runLine } from "../testing/run-line.ts";
import { runArchive } from "./index.ts";

const work = fs.mkdtempSync(`${tmpdir()}/cairn-rollback-`);
afterAll(() => fs.rmSync(work, { recursive: true }));

function keyFileOf(seed) {
  fs.writeFileSync(`${work}/${seed}.key`, Buffer.alloc(32, seed).toString("base64"));
  return `${work}/${seed}.key`;
}

const flip = (bytes) => bytes.with(-1, bytes.at(-1) ^ 1);
const truncate = (bytes) => bytes.subarray(0, -9);
const empty = () => "";

/** Returns an archive with a base at revision 1, whose log objects 1 to 4 end at the revisions 2 to 5. */
async function newArchive(keyFile = "") {
  const directory = fs.mkdtempSync(`${work}/`);
  const place = {
    archive: `file://${directory}`,
    "archive-endpoint": "",
    "archive-key-file": keyFile,
    "archive-key-command": "",
  };
  const { files } = await openArchiveAt(place, new BunClock(), silentLogger, { isCommand: true });
  await files.prepare();
  const cluster = new ScriptedCluster(files);
  await cluster.begin("first", true);
  const { timeline } = cluster;
  await markCurrent(files, null, timeline);
  for (const key of "abcd") await cluster.put(key);
  const paths = (pattern = /./) =>
    fs
      .globSync(`${directory}/**`)
      .filter((path) => pattern.test(path) && fs.statSync(path).isFile());
  return {
    files,
    cluster,
    paths,
    spoil(pattern, change) {
      for (const path of paths(pattern)) fs.writeFileSync(path, change(fs.readFileSync(path)));
    },
    remove(pattern) {
      for (const path of paths(pattern)) fs.rmSync(path);
    },
    async merge() {
      const { logs } = await files.listing(timeline, "log");
      const contents = await Promise.all(logs.slice(1).map(({ name }) => files.read(name)));
      await files.store.create(mergedName(timeline, 2, 4), Buffer.concat(contents));
    },
    /** Reads what a member without data reads. Returns its revision, or its error message. */
    async start() {
      const current = (await readCurrent(files)).timeline;
      const takeOver = async (_, { lostEnd }) => {
        if (lostEnd !== null) throw lostEnd;
        await endOfTimeline(files, current);
        return null;
      };
      const options = { ...restoreOptions({ kind: "newest" }), timeline: current, takeOver };
      return restoreDatabase(files, options).then(
        ({ mark }) => mark.revision,
        ({ message }) => message,
      );
    },
  };
}

const adviceIn = (text) => /run: cairn archive (rollback .*)/.exec(text)[1];

describe.each([
  ["a plain archive", ""],
  ["an encrypted archive", keyFileOf(1)],
])("in %s", (_, keyFile) => {
  const damages = [
    ["a corrupt last log object", 4, (archive) => archive.spoil(/log\/0*4$/, flip)],
    ["a truncated last log object", 4, (archive) => archive.spoil(/log\/0*4$/, truncate)],
    ["two empty last log objects", 3, (archive) => archive.spoil(/log\/0*[34]$/, empty)],
    ["a log without an intact object", 1, (archive) => archive.spoil(/log\//, flip)],
    [
      "a truncated last merged file",
      // An encrypted file cannot be read in parts.
      keyFile === "" ? 4 : 2,
      async (archive) => {
        await archive.merge();
        archive.remove(/log\/0*[234]$/);
        archive.spoil(/merged\//, truncate);
      },
    ],
    [
      "a corrupt latest base, and a corrupt log object before it",
      4,
      async (archive) => {
        await archive.cluster.writeBase();
        archive.spoil(/part\/0*5\/|log\/0*4$/, flip);
      },
    ],
    [
      "a truncated manifest of the latest base, and a lost log object",
      4,
      async (archive) => {
        await archive.cluster.writeBase();
        archive.spoil(/base\/0*5$/, truncate);
        archive.remove(/log\/0*4$/);
      },
    ],
  ];
  const title = "the advised rollback repairs %s, and names the loss";
  // Only a plain file can be read in parts, and only an encrypted archive needs an intact object for its key.
  const quick = keyFile === "" ? /merged file|lost log object/ : /two empty|without an intact/;
  for (const row of damages) (quick.test(row[0]) ? test : long.test).each([row])(title, repair);

  async function repair(_, revision, damage) {
    const archive = await newArchive(keyFile);
    await damage(archive);
    const before = archive.paths();
    const line = adviceIn(await archive.start());
    const loss = `The writes after revision ${revision} (`;
    const preview = await runLine(runArchive, line.replace(" --yes", ""));
    expect(preview).toMatchObject({ code: 1, stdout: expect.stringContaining(loss) });
    const { code, stdout, stderr } = await runLine(runArchive, line);
    expect([code, stderr]).toEqual([0, ""]);
    expect(stdout).toContain(loss);
    expect(stdout).toMatch(/the last one was archived by 2\d+-/);
    expect(stdout).not.toMatch(/undo|remain/);
    expect(await archive.start()).toBeGreaterThan(1e9 + 5);
    // The takeover after the corrupt object is what stops a member that still runs.
    const { takeover } = await endOfTimeline(archive.files, archive.cluster.timeline);
    expect(takeover.successor).toBe((await readCurrent(archive.files)).timeline);
    const versions = archive
      .paths(/\/(log|base|part|current|timelines)\//)
      .filter((path) => !before.includes(path))
      .map((path) => fs.readFileSync(path)[8]);
    expect([...new Set(versions)]).toEqual([keyFile === "" ? 1 : 2]);
  }

  (keyFile === "" ? test : long.test).each([
    ["a base", (archive) => archive.cluster.writeBase()],
    ["a merged file", (archive) => archive.merge()],
  ])("nothing is lost if %s has the writes of a corrupt last object", async (_, copy) => {
    const archive = await newArchive(keyFile);
    await copy(archive);
    archive.spoil(/log\/0*4$/, flip);
    const { stdout } = await runLine(runArchive, adviceIn(await archive.start()));
    expect(stdout).toContain("(revision 5)");
    expect(stdout).not.toContain("lost");
    expect((await runLine(runArchive, adviceIn(stdout))).stdout).toContain("(revision 5)");
  });

  test("a member needs no rollback if other objects replace the corrupt ones", async () => {
    const archive = await newArchive(keyFile);
    await archive.merge();
    await archive.cluster.writeBase();
    archive.spoil(/part\/0*5\/|merged\//, truncate);
    expect(await archive.start()).toBe(5);
  });
});

test("a wrong key is not corruption", async () => {
  const archive = await newArchive(keyFileOf(1));
  archive.spoil(/log\/0*[34]$/, flip);
  const line = adviceIn(await archive.start());
  const before = archive.paths(/^(?!.*corrupt)/);
  for (const wrong of [line.replace("1.key", "2.key"), line.replace(/ --archive-key.*/, "")]) {
    keyFileOf(2);
    const { code, stdout, stderr } = await runLine(runArchive, wrong);
    expect([code, stdout, stderr]).toEqual([1, "", expect.stringContaining("is encrypted with")]);
  }
  expect(archive.paths(/^(?!.*corrupt)/)).toEqual(before);
});

test("a rollback past a corrupt object names the later revisions, and what remains", async () => {
  const archive = await newArchive();
  archive.spoil(/log\/0*3$/, flip);
  const rollBack = (flags) => runLine(runArchive, `rollback ${archive.files.store.url} ${flags}`);
  expect(adviceIn((await rollBack("--revision=5 --yes")).stderr)).toContain("--entry 3 ");
  expect((await rollBack("--revision=2 --yes")).stdout).toMatch(
    /after revision 3 .* are lost, because .*03 is corrupt.*\nThey reach at least revision 5.*\nOther writes/,
  );
});

test("the undo of a rollback has the writes that were archived while it ran", async () => {
  const { files, cluster } = await newArchive();
  // The rollback has read the latest state when it prepares its first write.
  using prepare = spyOn(ArchiveFiles.prototype, "prepare");
  prepare.mockImplementationOnce(() => cluster.put("e"));
  const { stdout } = await runLine(runArchive, `rollback ${files.store.url} --revision=2 --yes`);
  expect((await runLine(runArchive, adviceIn(stdout))).stdout).toContain("(revision 6)");
});

test("an archive without any intact base gets no advice that would fail", async () => {
  const archive = await newArchive();
  archive.spoil(/part\//, flip);
  expect(await archive.start()).toEndWith("its checksum does not match");
});

test("a start needs no rollback if the objects of a corrupt merged file still exist", async () => {
  const archive = await newArchive("");
  await archive.merge();
  archive.spoil(/merged\//, truncate);
  expect(await archive.start()).toBe(5);
});
