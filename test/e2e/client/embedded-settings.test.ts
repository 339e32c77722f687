// Mistaken locations, log settings, and who can reach an embedded member.
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import * as fs from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { settingsFrom } from "../../../src/cli/member/settings-from.ts";
import { onFreePorts } from "../../../src/client/embed/free-ports.ts";
import { startMember } from "../../../src/client/embed/index.ts";
import { open } from "../../../src/client/embed/main.ts";
import { MemberProcess } from "../../../src/client/embed/member-process.ts";
import { checkSettings } from "../../../src/client/embed/member-settings.ts";
import { MemberThread } from "../../../src/client/embed/member-thread.ts";
import { startPrivateMember } from "../../../src/client/embed/private-member.ts";
import { createLogger } from "../../../src/io/bun/log/index.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const originalDirectory = process.cwd();
let directory;
let warn;
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), "cairn-settings-"));
  process.chdir(directory);
  warn = spyOn(console, "warn").mockImplementation(() => {});
});
afterEach(() => {
  warn.mockRestore();
  process.chdir(originalDirectory);
  fs.rmSync(directory, { recursive: true });
});

test.each([
  '"s3://bucket/store"',
  "'/var/store'",
  ' ":memory:"',
  "“./store”",
  '"https://ann:hunter2@host"',
  "STORE=s3://bucket/store",
  "s://bucket/store",
  "<s3://bucket/store>",
])("%s creates no directory, except with --data-dir, which warns", async (location) => {
  const starts = [
    () => open(location),
    () => startMember({ dataDir: location }),
    () => startMember({ archive: location }),
    () => startMember({ flags: { "data-dir": location } }),
  ];
  for (const start of starts) {
    const error = await start().catch((error) => error);
    expect(error.message).toMatch(/begins with a quote|looks like a URL/);
    expect(error.message).not.toContain("hunter2");
  }
  expect(fs.readdirSync(".")).toEqual([]);
  const { notices } = await settingsFrom([`--data-dir=${location}`]);
  expect(JSON.stringify(notices)).toContain("is taken as a local path");
});

test("an unset variable does not put the data into memory, unless the settings ask for that", () => {
  const flags = { "data-dir": undefined };
  for (const settings of [
    { dataDir: undefined },
    { dataDir: "" },
    { archive: undefined },
    { flags },
  ]) {
    expect(() => checkSettings(settings)).toThrow(/of startMember is (?:undefined|empty)/);
  }
  checkSettings({ dataDir: null });
  checkSettings({ dataDir: "data", archive: undefined });
  checkSettings({ dataDir: undefined, flags: { "in-memory": true } });
});

test("unusual paths are accepted, and an unexpanded variable causes a warning", () => {
  for (const path of ['./"a"', "ann's store", "cache/https://host", "/a://b", "$(STORE)"]) {
    expect(warn).not.toHaveBeenCalled();
    expect(checkSettings({ dataDir: path, archive: path }).dataDir).toBe(path);
  }
  expect(warn.mock.calls.join()).toContain("not as a variable");
});

long.test.each(["open", "dataDir", "archive"])("an existing store opens with %s", async (way) => {
  for (const [prefix, count] of [
    ["./", 1],
    ["", 2],
  ]) {
    const location = `${prefix}"s3://bucket/${way}"`;
    await using member = way === "open" ? null : await startMember({ [way]: location });
    await using kv = member?.connect() ?? (await open(location));
    expect(await kv.increment("starts")).toBe(count);
    expect(warn.mock.calls.join().includes("its data is on this machine")).toBe(prefix === "");
  }
});

test("a private member serves only connections that begin with its secret", async () => {
  const { url, secret, release } = await startPrivateMember({}, {});
  const responseTo = async (start) => {
    const socket = connect(Number(new URL(url).port), "127.0.0.1").setNoDelay();
    const response = Promise.race([once(socket, "data"), once(socket, "close")]).catch(() => "");
    const request = "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n";
    for (const part of [...start, request]) await new Promise((done) => socket.write(part, done));
    return String(await response.finally(() => socket.destroy()));
  };
  try {
    expect(await responseTo(secret)).toContain("200 OK");
    expect(await responseTo("")).not.toContain("HTTP");
    expect(await responseTo(`${secret.slice(0, -1)}x`)).not.toContain("HTTP");
  } finally {
    await release();
  }
});

test("no log level hides a member's progress from its program", () => {
  const [own, followed] = [[], []];
  const log = createLogger({
    level: "warn",
    format: "console",
    outputs: [(_line, level) => own.push(level)],
    programOutputs: [(line) => followed.push(JSON.parse(line).msg)],
  });
  log.debug("hidden");
  log.info("first");
  log.warn("second");
  log.setLevel("panic");
  log.named("part").info("third");
  log.warn("fourth");
  expect([own, followed]).toEqual([["warn"], ["first", "second", "third", "fourth"]]);
});

long.test.each(["process", "thread"])("a %s starts with a quiet config-file", (kind) =>
  onFreePorts(2, async ([port, peerPort]) => {
    const settings = {
      "in-memory": true,
      "listen-client-urls": `http://127.0.0.1:${port}`,
      "advertise-client-urls": `http://127.0.0.1:${port}`,
      "listen-peer-urls": `http://127.0.0.1:${peerPort}`,
      "log-level": "warn",
      "log-format": "console",
      "log-outputs": ["member.log"],
    };
    fs.writeFileSync("member.yaml", JSON.stringify(settings));
    const options = { flags: { "config-file": "member.yaml" } };
    const code = join(repositoryDirectory, "src/cli/member/run-thread.ts");
    const member = kind === "thread" ? new MemberThread(options, code) : new MemberProcess(options);
    await member.ready;
    await member.end();
    expect(member.isStopped).toBe(true);
    if (kind === "process") {
      expect(fs.readFileSync("member.log", "utf8")).toMatch(/^(?:\S+\twarn\t.*\n)+$/);
    }
  }),
);
