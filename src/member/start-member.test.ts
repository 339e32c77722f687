// A member without a command line: it serves, tells its addresses, and leaves nothing behind.
import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { setMarker } from "../storage/index.ts";
import * as clusters from "./cluster/index.ts";
import { policyOf } from "./policy.ts";
import { prepareStart } from "./start-member.ts";
import { archivedMember } from "./testing/archived-member.ts";

const program = `
  const { startMember } = await import(${JSON.stringify(join(import.meta.dir, "index.ts"))});
  const settings = await import(${JSON.stringify(join(import.meta.dir, "settings", "index.ts"))});
  const { silentLogger } = await import(${JSON.stringify(join(import.meta.dir, "..", "io", "index.ts"))});
  const given = settings.noGivenFlags();
  given.values.set("in-memory", "true");
  given.values.set("listen-peer-urls", "");
  given.values.set("listen-client-urls", "http://127.0.0.1:0");
  given.values.set("advertise-client-urls", "http://127.0.0.1:0");
  const log = { ...silentLogger, named: () => silentLogger, setLevel() {}, fatal() {} };
  const member = await startMember(settings.makeConfig(given).config, {
    log, commandLine: [], traceAttributes: "", opened() {}, removed() {}, fail(error) { throw error; },
  });
  const [{ address }] = member.listeners.client;
  console.log((await fetch("http://127.0.0.1:" + address.port + "/health")).status);
  await member.stop();
  console.log("stopped");`;

test("a program with a member ends by itself once the member has stopped", () => {
  const run = Bun.spawnSync([process.execPath, "-e", program], { stderr: "inherit" });
  expect([run.stdout.toString(), run.exitCode]).toEqual(["200\nstopped\n", 0]);
});

test.each([
  ["a new directory", true, "shared", false, false],
  ["a directory that this release has created", true, "shared", true, true],
  ["a directory of an earlier release", false, "shared", true, false],
  ["a new server", false, undefined, false, false],
])("%s limits its history: %p", async (_, expected, embedding, hasLog, isMarked) => {
  using _log = spyOn(clusters, "hasLog").mockReturnValue(hasLog);
  const { options, disk } = await archivedMember();
  if (isMarked) setMarker(options.dataDirectory, "limitsHistory", disk);
  const config = { archive: "", "data-dir": options.dataDirectory };
  const environment = { config, options, peers: { settings: {} } };
  const start = await prepareStart(environment, {}, policyOf(config, { embedding }));
  expect(start.options.limitsHistory).toBe(expected);
});
