// deploy/systemd/install.sh writes what a member understands, and keeps what is there. test/soak/engines runs it under systemd.

import { afterAll, expect } from "bun:test";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readEnvironment } from "../../../src/cli/member/read-environment.ts";
import { makeConfig } from "../../../src/member/settings/config.ts";
import { ConfigProblem } from "../../../src/member/settings/config-problem.ts";
import { noGivenFlags } from "../../../src/member/settings/given-flags.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const { test } = long.needs("linux");

const work = mkdtempSync(join(tmpdir(), "cairn-install-"));
afterAll(() => rmSync(work, { recursive: true, force: true }));
cpSync(join(repositoryDirectory, "deploy"), join(work, "deploy"), { recursive: true });
writeFileSync(join(work, "etcd"), "", { mode: 0o755 });
const certificates = join(work, "certs");
mkdirSync(certificates);
for (const name of ["ca.crt", "server-m4.crt", "server-m4.key", "peer-m4.crt", "peer-m4.key"]) {
  writeFileSync(join(certificates, name), `first ${name}`);
}

const JOIN_LINES = `Member 1f is added as a learner. Start it with an empty directory:

ETCD_NAME="m4"
ETCD_INITIAL_CLUSTER="m1=https://10.0.0.1:2380,m4=https://10.0.0.4:2380"
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://10.0.0.4:2380"
ETCD_INITIAL_CLUSTER_STATE="existing"
`;

const OWN = ["m4=10.0.0.4", "--name", "m4"];

/** The file system of a machine that has nothing yet. */
function emptyMachine() {
  const root = mkdtempSync(join(work, "machine-"));
  const path = (...names: string[]) => join(root, "etc", "etcd", ...names);
  return {
    root,
    read: (...names: string[]) => readFileSync(path(...names), "utf8"),
    install(args: readonly string[], stdin = "", env = process.env) {
      const cmd = [join(work, "deploy", "systemd", "install.sh"), ...args, "--root", root];
      const run = Bun.spawnSync({ cmd, cwd: work, env, stdin: Buffer.from(stdin) });
      return { code: run.exitCode, error: run.stderr.toString(), said: run.stdout.toString() };
    },
    settings(): Record<string, string> {
      const lines = readFileSync(path("etcd.conf"), "utf8").trim().split(/\r?\n/);
      return Object.fromEntries(lines.map((line) => line.split(/=(.*)/s).slice(0, 2)));
    },
  };
}

test("a new cluster gets a configuration that a member understands", () => {
  const machine = emptyMachine();
  expect(machine.install(["m1=10.0.0.1,m2=10.0.0.2", "--name", "m2"]).error).toContain(
    "certs/server-m2.crt is missing",
  );
  expect(machine.install(["m1=10.0.0.1,m2=10.0.0.2", "--name", "m2", "--insecure"]).error).toBe("");
  const settings = machine.settings();
  expect(settings.ETCD_INITIAL_CLUSTER).toBe("m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380");
  expect(settings.ETCD_LISTEN_PEER_URLS).toBe("http://10.0.0.2:2380");
  expect(statSync(join(machine.root, "etc", "etcd", "etcd.conf")).mode & 0o777).toBe(0o600);
  // deploy/README.md asks there whether a member that was restarted is ready.
  expect(settings.ETCD_LISTEN_METRICS_URLS).toBe("http://127.0.0.1:2381");
  const given = noGivenFlags();
  expect(readEnvironment(settings, { given, names: new Set<string>(), help: false })).toBeNull();
  expect(given.notices.filter((notice) => notice.level === "warn")).toEqual([]);
});

test.each([
  // Two arguments, because there is a space behind the comma.
  [["m1=10.0.0.1,", "m4=10.0.0.4"], "m1=http://10.0.0.1:2380,m4=http://10.0.0.4:2380", "10.0.0.4"],
  [["m1=fd00::1,m4=[fd00::4]"], "m1=http://[fd00::1]:2380,m4=http://[fd00::4]:2380", "[fd00::4]"],
  [["m1=n1.lan,m4=n4.lan"], "m1=http://n1.lan:2380,m4=http://n4.lan:2380", "0.0.0.0"],
])("the members %j make a configuration that starts", (members, cluster, listener) => {
  const machine = emptyMachine();
  expect(machine.install([...members, "--name", "m4", "--insecure"]).error).toBe("");
  const settings = machine.settings();
  expect(settings.ETCD_INITIAL_CLUSTER).toBe(cluster);
  expect(settings.ETCD_LISTEN_PEER_URLS).toBe(`http://${listener}:2380`);
  const given = noGivenFlags();
  expect(readEnvironment(settings, { given, names: new Set<string>(), help: false })).toBeNull();
  expect(makeConfig(given)).not.toBeInstanceOf(ConfigProblem);
});

test.each(["m4=10.0.0.4:2380", "m4=http://10.0.0.4", "m4=", "m4=[fd00::4]:2380"])(
  "%s is refused before anything is installed",
  (member) => {
    const machine = emptyMachine();
    expect(machine.install([member, "--name", "m4", "--insecure"]).error).toContain(
      `${member}: ADDRESS must not include a scheme or a port`,
    );
    expect(readdirSync(machine.root)).toEqual([]);
  },
);

test("a member that joins takes the lines of `member replace`", () => {
  const machine = emptyMachine();
  expect(
    machine.install(["--join"], JOIN_LINES.split("\n").slice(0, 4).join("\n")).error,
  ).toContain("incomplete input");
  const pasted = JOIN_LINES.trim().replaceAll("\n", "\r\n");
  expect(machine.install(["--join"], pasted)).toMatchObject({ code: 0, error: "" });
  expect(machine.settings()).toMatchObject({
    ETCD_NAME: "m4",
    ETCD_INITIAL_CLUSTER: "m1=https://10.0.0.1:2380,m4=https://10.0.0.4:2380",
    ETCD_INITIAL_CLUSTER_STATE: "existing",
    ETCD_LISTEN_PEER_URLS: "https://10.0.0.4:2380",
    ETCD_ADVERTISE_CLIENT_URLS: "https://10.0.0.4:2379",
    ETCD_PEER_CERT_FILE: "/etc/etcd/ssl/peer.crt",
  });
  expect(machine.read("ssl", "peer.crt")).toBe("first peer-m4.crt");
});

test.each([
  ["m1=10.0.0.1,m4=10.0.0.4", true],
  ["m1=10.0.0.1,m2=10.0.0.2,m4=10.0.0.4", false],
])("the members %s are told of the witness: %p", (members, isTold) => {
  const { said } = emptyMachine().install([members, "--name", "m4"]);
  expect(said.includes("ETCD_WITNESS is not set")).toBe(isTold);
});

test.each([
  ["http://0.0.0.0:2381", "http://0.0.0.0:2381"],
  ["http://10.0.0.1:2381", "http://127.0.0.1:2381"],
])("a replacement with copied settings keeps the witness, and turns %s into %s", (copied, kept) => {
  const machine = emptyMachine();
  mkdirSync(join(machine.root, "etc", "etcd"), { recursive: true });
  const lines = `ETCD_LISTEN_METRICS_URLS=${copied}\nETCD_WITNESS=s3://bucket/pair\n`;
  writeFileSync(join(machine.root, "etc", "etcd", "etcd.conf"), lines);
  expect(machine.install(["--join"], JOIN_LINES).said).not.toContain("ETCD_WITNESS");
  expect(machine.settings()).toMatchObject({
    ETCD_LISTEN_METRICS_URLS: kept,
    ETCD_WITNESS: "s3://bucket/pair",
  });
});

test("a member of another cluster keeps its data until somebody removes it, and its settings", () => {
  const machine = emptyMachine();
  machine.install(OWN);
  const path = join(machine.root, "etc", "etcd", "etcd.conf");
  // Saved on Windows.
  const text = `${readFileSync(path, "utf8")}ETCD_QUOTA_BACKEND_BYTES=4G\n`;
  writeFileSync(path, text.replaceAll("\n", "\r\n"));
  const data = join(machine.root, "var", "lib", "etcd", "member");
  mkdirSync(data, { recursive: true });
  expect(machine.install(["--join"], JOIN_LINES).error).toContain("--move-old-data");
  expect(machine.settings().ETCD_INITIAL_CLUSTER_STATE).toBe("new");
  rmSync(data, { recursive: true });
  expect(machine.install(["--join"], JOIN_LINES).error).toBe("");
  expect(machine.settings().ETCD_INITIAL_CLUSTER_STATE).toBe("existing");
  expect(machine.settings().ETCD_QUOTA_BACKEND_BYTES).toBe("4G");
  expect(machine.read("etcd.conf").match(/^ETCD_NAME=/gm)).toHaveLength(1);
});

const REJOIN_LINES = JOIN_LINES.replace("m1=", "m2=https://10.0.0.2:2380,m1=");

test("a machine that joins again gets the new member list and keeps its other settings", () => {
  const machine = emptyMachine();
  machine.install(["--join"], JOIN_LINES);
  const path = join(machine.root, "etc", "etcd", "etcd.conf");
  const edited = machine.read("etcd.conf").replace("127.0.0.1:2381", "0.0.0.0:2381");
  writeFileSync(path, `${edited}ETCD_ARCHIVE=file:///mnt/a\n`);
  const before = machine.settings();
  writeFileSync(path, "  ETCD_FORCE_NEW_CLUSTER = true\n", { flag: "a" });
  chmodSync(path, 0o640);
  expect(machine.install(["--join"], REJOIN_LINES)).toMatchObject({ code: 0, error: "" });
  expect(machine.settings()).toEqual({
    ...before,
    ETCD_INITIAL_CLUSTER: `m2=https://10.0.0.2:2380,${before.ETCD_INITIAL_CLUSTER}`,
  });
  expect(statSync(path).mode & 0o777).toBe(0o640);
});

test.each(["var/lib/etcd/member", "srv/wal"])(
  "a machine with old data in /%s can repeat its join, but cannot join as a new member",
  (directory) => {
    const machine = emptyMachine();
    machine.install(["--join"], JOIN_LINES);
    const path = join(machine.root, "etc", "etcd", "etcd.conf");
    writeFileSync(path, "ETCD_WAL_DIR=/srv/wal\n", { flag: "a" });
    mkdirSync(join(machine.root, directory), { recursive: true });
    writeFileSync(join(machine.root, directory, "0.wal"), "");
    const conf = machine.read("etcd.conf");
    expect(machine.install(["--join"], JOIN_LINES).code).toBe(0);
    expect(machine.install(["--join", "--move-old-data"], JOIN_LINES).said).toContain(
      "keeps its data",
    );
    expect(machine.install(["--join"], REJOIN_LINES)).toMatchObject({
      code: 1,
      error: expect.stringContaining(`former member (/${directory})`),
    });
    expect(machine.read("etcd.conf")).toBe(conf);

    const { code, said } = machine.install(["--join", "--move-old-data"], REJOIN_LINES);
    expect(code).toBe(0);
    const [, moved] = /moved the old data to (\S+)/.exec(said)!;
    expect(readdirSync(join(machine.root, moved!))).toEqual(["0.wal"]);
    expect(existsSync(join(machine.root, directory))).toBe(false);
    expect(machine.settings().ETCD_INITIAL_CLUSTER).toStartWith("m2=");
  },
);

test("--move-old-data keeps the data that an earlier run moved in the same second", () => {
  const machine = emptyMachine();
  machine.install(["--join"], JOIN_LINES);
  const programs = mkdtempSync(join(work, "programs-"));
  writeFileSync(join(programs, "date"), "#!/bin/sh\necho 20260101-000000\n", { mode: 0o755 });
  const env = { ...process.env, PATH: `${programs}:${process.env.PATH}` };
  const member = join(machine.root, "var", "lib", "etcd", "member");
  const moved = [REJOIN_LINES, JOIN_LINES].map((lines, round) => {
    mkdirSync(member);
    writeFileSync(join(member, `${round}.wal`), "");
    const { error, said } = machine.install(["--join", "--move-old-data"], lines, env);
    expect(error).toBe("");
    return join(machine.root, /moved the old data to (\S+)/.exec(said)![1]!);
  });
  expect(moved.map((path) => readdirSync(path))).toEqual([["0.wal"], ["1.wal"]]);
});

test("--move-old-data leaves the data alone if the lines are for another machine", () => {
  const machine = emptyMachine();
  machine.install(["m4=10.0.0.1", "--name", "m4"]);
  const data = join(machine.root, "var", "lib", "etcd", "member");
  mkdirSync(data);
  expect(machine.install(["--join", "--move-old-data"], JOIN_LINES).error).toContain(
    "these lines are for https://10.0.0.4:2380, but this machine has the data of another member, https://10.0.0.1:2380. Run this command on the machine of m4.",
  );
  expect(machine.install(["--move-old-data"]).error).toContain("requires --join");
  expect(existsSync(data)).toBe(true);
});

test("a new machine can start from a copy of another member's settings", () => {
  const machine = emptyMachine();
  const other = emptyMachine();
  other.install(["m4=10.0.0.1", "--name", "m4"]);
  mkdirSync(join(machine.root, "etc", "etcd"), { recursive: true });
  const copy = `${other.read("etcd.conf")}ETCD_ARCHIVE=file:///mnt/a\n`;
  writeFileSync(join(machine.root, "etc", "etcd", "etcd.conf"), copy);
  expect(machine.install(["--join"], JOIN_LINES).error).toBe("");
  const fresh = emptyMachine();
  fresh.install(["--join"], JOIN_LINES);
  expect(machine.settings()).toEqual({ ...fresh.settings(), ETCD_ARCHIVE: "file:///mnt/a" });
});

// etcdctl exits if a flag and its environment variable are both set.
test.each([
  [OWN, "https"],
  [[...OWN, "--insecure"], "http"],
])("the health command for %j uses variables instead of flags", (args, scheme) => {
  const command = emptyMachine().install(args).said.trim().split("\n").at(-1);
  expect(command).toStartWith(`ETCDCTL_ENDPOINTS=${scheme}://127.0.0.1:2379 `);
  expect(command).toEndWith(" etcdctl endpoint health");
});

test("a second run keeps configuration and certificates, and needs neither list nor certificates", () => {
  const machine = emptyMachine();
  machine.install(OWN);
  const conf = machine.read("etcd.conf");
  writeFileSync(join(machine.root, "etc", "etcd", "ssl", "peer.crt"), "renewed");
  expect(machine.install(OWN).code).toBe(0);
  expect(machine.install(["--certs", "nowhere"]).code).toBe(0);
  expect(machine.read("ssl", "peer.crt")).toBe("renewed");
  expect(machine.read("etcd.conf")).toBe(conf);
});

test("the key of the authority is noticed where certificates are taken from", () => {
  writeFileSync(join(certificates, "ca.key"), "secret");
  expect(emptyMachine().install(OWN).said).toContain("certs/ca.key can issue certificates");
  rmSync(join(certificates, "ca.key"));
  expect(emptyMachine().install(OWN).said).not.toContain("ca.key");
});
