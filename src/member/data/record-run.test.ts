import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseRuns, RUNS_FILE } from "../../base/member-runs.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { recordRun } from "./record-run.ts";

test("a process records one run, with the revision after the replay of the log", async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), "cairn-runs-"));
  mkdirSync(join(dataDirectory, "member"));
  let revision = 1;
  const wait = (done) => {
    revision += 10;
    done(null);
  };
  const state = { store: { revision: () => revision } };
  const member = {
    node: { term: () => 3 },
    state,
    parts: { reads: { wait } },
    options: { dataDirectory, disk: new BunDisk() },
  };
  await recordRun(member);
  await recordRun(member);
  const text = readFileSync(join(dataDirectory, RUNS_FILE), "utf8");
  rmSync(dataDirectory, { recursive: true });
  expect(parseRuns(text)).toMatchObject([{ term: 3, revision: 11 }]);
});
