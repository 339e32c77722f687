// The packages for Debian and Fedora, of a small release.

import { afterAll, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "../../test/support/marks.ts";
import { writeSystemPackages } from "./system-packages.ts";

const work = mkdtempSync(join(tmpdir(), "cairn-system-packages-"));
afterAll(() => rmSync(work, { recursive: true, force: true }));

const release = join(work, "release");
const outDirectory = join(work, "out");
cpSync(join(import.meta.dir, "..", "..", "deploy"), join(release, "deploy"), { recursive: true });
mkdirSync(join(release, "docs"));
mkdirSync(outDirectory);
for (const name of ["etcd", "LICENSE", "THIRD-PARTY-NOTICES.txt", "docs/README.md"]) {
  writeFileSync(join(release, name), name);
}
writeSystemPackages({ release, version: "1.2.3", cpu: "x64", time: 1, work, outDirectory });

/** The paths of files in a package, from the lines that a packer's tool prints. */
function filesOf(...cmd: string[]): string[] {
  const lines = Bun.spawnSync(cmd, { cwd: outDirectory }).stdout.toString().trim().split("\n");
  const paths = lines.map((line) => line.replace(/^.* \.?(?=\/)/, "").replace(/ -> .*/, ""));
  return paths.filter((path) => !path.endsWith("/") && !path.startsWith("/usr/share/doc"));
}

const FILES = [
  "/etc/etcd/etcd.conf",
  "/etc/logrotate.d/etcd",
  "/usr/bin/cairn",
  "/usr/bin/etcd",
  "/usr/bin/etcdctl",
  "/usr/bin/etcdutl",
  "/usr/lib/systemd/system/etcd.service",
];

needs("dpkg-deb").test("the .deb has the programs, the unit and its settings", () => {
  expect(readdirSync(outDirectory)).toContain("cairn-kv_1.2.3_amd64.deb");
  expect(filesOf("dpkg-deb", "--contents", "cairn-kv_1.2.3_amd64.deb").sort()).toEqual(FILES);
  const listing = Bun.spawnSync(["dpkg-deb", "--contents", "cairn-kv_1.2.3_amd64.deb"], {
    cwd: outDirectory,
  });
  expect(listing.stdout.toString()).toMatch(/^-rwx.*\/deploy\/systemd\/recover\.sh$/m);
  expect(listing.stdout.toString()).toMatch(/^-rw------- .*\/etcd\.conf$/m);
});

needs("rpmbuild").test("the .rpm has the same, and no folder of the system", () => {
  expect(filesOf("rpm", "-qlp", "cairn-kv-1.2.3.x86_64.rpm").sort()).toEqual(FILES);
});

function runAfterInstall(root, args) {
  const script = readFileSync(join(import.meta.dir, "packages/after-install.sh"), "utf8");
  const standIns = "getent() { :; }\nchown() { :; }\njournalctl() { :; }\ncommand() { false; }\n";
  const confined = standIns + script.replace(/\/(etc|var|run)\//g, `${root}$&`);
  expect(Bun.spawnSync(["sh", "-c", confined, "sh", ...args]).exitCode).toBe(0);
}

test.each([
  [["configure", ""], false, true],
  [["1"], false, true],
  [["configure", "0.4.0"], false, false],
  [["2"], false, false],
  [["1"], true, false],
])("after-install.sh %j with data: %p turns on compact-when-full: %p", (args, hasData, isOn) => {
  const root = mkdtempSync(join(outDirectory, "root-"));
  mkdirSync(join(root, "etc/etcd"), { recursive: true });
  if (hasData) mkdirSync(join(root, "var/lib/etcd/member"), { recursive: true });
  const conf = join(root, "etc/etcd/etcd.conf");
  writeFileSync(conf, "ETCD_NAME=default");
  runAfterInstall(root, args);
  expect(readFileSync(conf, "utf8").includes("\nETCD_COMPACT_WHEN_FULL=true\n")).toBe(isOn);
});

needs("linux").test("the settings that rpm saved when etcd was removed stay in effect", () => {
  const root = mkdtempSync(join(outDirectory, "root-"));
  const conf = join(root, "etc/etcd/etcd.conf");
  const shipped = readFileSync(join(import.meta.dir, "packages/etcd.conf"), "utf8");
  mkdirSync(join(root, "etc/etcd"), { recursive: true });
  writeFileSync(conf, shipped.replace("/var/", `${root}$&`));
  writeFileSync(`${conf}.rpmsave`, 'ETCD_DATA_DIR="/srv/$etcd"\n');
  runAfterInstall(root, ["1"]);
  expect(readFileSync(conf, "utf8").match(/^ETCD_.*/gm)).toEqual(['ETCD_DATA_DIR="/srv/$etcd"']);
});
