// A temporary overlay of this machine, in which tests install cairn's and Debian's packages.

import { afterAll, beforeAll, expect } from "bun:test";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeSystemPackages } from "../../../build/release/system-packages.ts";
import { buildIfOutdated, cairnBinary } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const downloads = join(repositoryDirectory, ".reference", "checkers");
const packages = existsSync(downloads) ? [...new Bun.Glob("etcd-*.deb").scanSync(downloads)] : [];
export const onMachine = long.needs("linux", "root", "apt-get", {
  "Debian's etcd packages": packages.length >= 2,
});

const ENTER = `set -e
mount -t tmpfs none layer
mkdir layer/upper layer/work layer/merged
mount -t overlay none -o lowerdir=/,upperdir=layer/upper,workdir=layer/work layer/merged
mkdir layer/merged/cairn-test
mount --bind files layer/merged/cairn-test
mount -t proc none layer/merged/proc
mount -t tmpfs none layer/merged/run
mount --rbind /dev layer/merged/dev
ip link set lo up
exec chroot layer/merged bash -c "$1"`;

const PRELUDE = `set -eu -o pipefail
exec 2>&1
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
cd /cairn-test
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
rm -rf /var/lib/etcd /etc/etcd /var/log/journal /etc/apt/sources.list* /var/lib/apt/lists/* /etc/apt/apt.conf.d/*
: >/var/lib/dpkg/triggers/File
apt() { apt-get -y -qq -o APT::Sandbox::User=root -o Dpkg::Use-Pty=0 "$@"; }
fails() { if "$@"; then return 1; fi; }
status() { dpkg-query --show --showformat='\${db:Status-Status}' "$1"; }
store() { mkdir -p "$1/member"; echo kept >"$1/member/db"; }
has_store() { grep -q kept "$1/member/db"; }
setting() { (. /etc/etcd/etcd.conf; echo "\${!1:-}"); }
`;

export const INSTALLER =
  "release/deploy/systemd/install.sh --root / --insecure --name m1 m1=127.0.0.1";

/** Prepares the versions 1 and 2 of cairn's packages, in which `executable` is the text of /usr/bin/etcd. */
export function disposableMachine(executable: string) {
  let work: string;
  afterAll(() => rmSync(work, { recursive: true, force: true }));
  beforeAll(() => {
    work = mkdtempSync(join(tmpdir(), "cairn-debian-"));
    const files = join(work, "files");
    const release = join(files, "release");
    mkdirSync(join(work, "layer"));
    mkdirSync(join(release, "docs"), { recursive: true });
    cpSync(join(repositoryDirectory, "deploy"), join(release, "deploy"), { recursive: true });
    for (const name of ["etcd", "LICENSE", "THIRD-PARTY-NOTICES.txt"]) {
      writeFileSync(join(release, name), executable, { mode: 0o755 });
    }
    for (const name of packages) cpSync(join(downloads, name), join(files, name));
    buildIfOutdated();
    cpSync(cairnBinary(), join(files, "cairn"));
    for (const version of ["1", "2"]) {
      const cpu = process.arch;
      const options = { release, version, cpu, time: 1, outDirectory: files };
      writeSystemPackages({ ...options, work: mkdtempSync(join(work, "pack-")) });
    }
  });

  /** Runs commands as root on a copy of this machine, which is then discarded. Returns their output. */
  function onMachine(commands: string): string {
    const namespaces = ["--mount", "--net", "--pid", "--fork", "--kill-child"];
    // unshare ignores SIGTERM while its child runs.
    const run = Bun.spawnSync(
      ["unshare", ...namespaces, "bash", "-c", ENTER, "-", PRELUDE + commands],
      { cwd: work, timeout: WAIT_MS, killSignal: "SIGKILL" },
    );
    const output = `${run.stdout}${run.stderr}`;
    expect(run.exitCode, output).toBe(0);
    return output;
  }

  return { files: () => join(work, "files"), onMachine };
}
