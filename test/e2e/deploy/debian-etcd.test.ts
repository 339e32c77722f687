// Installs cairn beside and over Debian's etcd with the real apt and dpkg, in a temporary overlay of this machine.
// No service manager runs there, so the unit's commands are run by a shell. test/soak/engines uses systemd itself.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeSystemPackages } from "../../../build/release/system-packages.ts";
import { buildIfOutdated, cairnBinary } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { hasLongTests } from "../../support/long-test.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { lacks } from "../../support/requirements.ts";

const downloads = join(repositoryDirectory, ".reference", "checkers");
const packages = existsSync(downloads) ? [...new Bun.Glob("etcd-*.deb").scanSync(downloads)] : [];
const isSkipped = !hasLongTests || packages.length < 2 || lacks("linux", "root", "apt-get");

const work = mkdtempSync(join(tmpdir(), "cairn-debian-"));
afterAll(() => rmSync(work, { recursive: true, force: true }));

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
rm -rf /var/lib/etcd /etc/etcd /etc/apt/sources.list* /var/lib/apt/lists/* /etc/apt/apt.conf.d/*
: >/var/lib/dpkg/triggers/File
apt() { apt-get -y -qq -o APT::Sandbox::User=root -o Dpkg::Use-Pty=0 "$@"; }
fails() { if "$@"; then return 1; fi; }
status() { dpkg-query --show --showformat='\${db:Status-Status}' "$1"; }
store() { mkdir -p "$1/member"; echo kept >"$1/member/db"; }
has_store() { grep -q kept "$1/member/db"; }
setting() { (. /etc/etcd/etcd.conf; echo "\${!1:-}"); }
`;

/** Runs commands as root on a copy of this machine, which is then discarded. Returns their output. */
function onMachine(commands: string): string {
  const namespaces = ["--mount", "--net", "--pid", "--fork", "--kill-child"];
  const run = Bun.spawnSync(
    ["unshare", ...namespaces, "bash", "-c", ENTER, "-", PRELUDE + commands],
    { cwd: work, timeout: WAIT_MS },
  );
  const output = `${run.stdout}${run.stderr}`;
  expect(run.exitCode, output).toBe(0);
  return output;
}

const INSTALL_ETCD = "dpkg --install etcd-*.deb; store /var/lib/etcd/default";
const INSTALLER = "release/deploy/systemd/install.sh --root / --insecure --name m1 m1=127.0.0.1";

describe.skipIf(isSkipped)("on a machine with Debian's etcd", () => {
  beforeAll(() => {
    const files = join(work, "files");
    const release = join(files, "release");
    mkdirSync(join(work, "layer"));
    mkdirSync(join(release, "docs"), { recursive: true });
    cpSync(join(repositoryDirectory, "deploy"), join(release, "deploy"), { recursive: true });
    for (const name of ["etcd", "LICENSE", "THIRD-PARTY-NOTICES.txt"]) {
      writeFileSync(join(release, name), "cairn", { mode: 0o755 });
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

  test("apt, dpkg and install.sh refuse, and leave etcd as it is", () => {
    const output = onMachine(`${INSTALL_ETCD}
      fails apt install ./cairn-kv_1_*.deb
      fails dpkg --install cairn-kv_1_*.deb
      fails ${INSTALLER}
      [ "$(status etcd-server) $(status etcd-client)" = "installed installed" ]
      dpkg --verify etcd-server etcd-client | fails grep -v /usr/share
      fails ls /etc/etcd /etc/systemd/system/etcd.service
      apt check`);
    expect(output.match(/etcd-server is installed, so nothing was changed/g)).toHaveLength(2);
    expect(output).toContain("the distribution's etcd is installed, so nothing was changed");
  });

  test("the migrated data and settings survive every later change of both packages", () => {
    onMachine(`${INSTALL_ETCD}
      echo 'DAEMON_ARGS="--quota-backend-bytes 1000000"' >>/etc/default/etcd
      apt remove etcd-server
      apt install ./cairn-kv_1_*.deb
      [ "$(setting ETCD_NAME) $(setting ETCD_DATA_DIR)" = "$(uname -n) /var/lib/etcd/default" ]
      [ "$(setting DAEMON_ARGS)$(setting ETCD_COMPACT_WHEN_FULL)" = "--quota-backend-bytes 1000000" ]
      cp /etc/etcd/etcd.conf /tmp/conf
      fails apt install ./etcd-server_*.deb
      apt install --reinstall ./etcd-client_*.deb
      apt purge etcd-server etcd-client
      has_store /var/lib/etcd/default
      id etcd
      ls /etc/systemd/system/multi-user.target.wants/etcd.service
      dpkg --verify cairn-kv | fails grep -v 'etcd.conf\\|/usr/share'
      grep -Fx 'ExecStart=/usr/bin/etcd $DAEMON_ARGS' /usr/lib/systemd/system/etcd.service
      [ "$(cat /usr/bin/etcdctl)" = cairn ]
      apt install ./cairn-kv_2_*.deb
      cmp /etc/etcd/etcd.conf /tmp/conf
      apt remove cairn-kv
      apt install ./etcd-*.deb
      etcd --version | grep 'etcd Version'
      apt purge cairn-kv
      has_store /var/lib/etcd/default`);
  });

  test.each([
    ["its settings", "echo ETCD_DATA_DIR=/srv/etcd >>/etc/default/etcd", "/srv/etcd"],
    [
      "a drop-in",
      `mkdir /etc/systemd/system/etcd.service.d
      echo Environment=ETCD_DATA_DIR=/srv/etcd >/etc/systemd/system/etcd.service.d/own.conf`,
      "",
    ],
  ])("a data directory that etcd has from %s stays in effect", (_source, prepare, expected) => {
    onMachine(`${INSTALL_ETCD}
      ${prepare}
      dpkg --remove etcd-server
      dpkg --install cairn-kv_1_*.deb
      [ "$(setting ETCD_DATA_DIR)" = "${expected}" ]`);
  });

  // Earlier packages removed etcd-server, and left its script.
  test("an upgrade warns about the leftovers of etcd-server, whose purge then keeps the data", () => {
    const output = onMachine(`${INSTALL_ETCD}
      dpkg --remove etcd-server
      cp /var/lib/dpkg/info/etcd-server.postrm /tmp
      dpkg --install cairn-kv_1_*.deb >/dev/null 2>&1
      cp /tmp/etcd-server.postrm /var/lib/dpkg/info
      dpkg --install cairn-kv_2_*.deb
      dpkg --purge etcd-server
      has_store /var/lib/etcd/default`);
    expect(output).toContain("warning: a purge of the removed package etcd-server");
  });

  test("install.sh protects its member from a purge, and upgrades it beside etcd", () => {
    const output = onMachine(`${INSTALL_ETCD}
      dpkg --remove etcd-server
      ${INSTALLER}
      store /var/lib/etcd
      dpkg --purge etcd-server
      has_store /var/lib/etcd
      dpkg --install etcd-server_*.deb
      ${INSTALLER}
      dpkg --purge etcd-server
      has_store /var/lib/etcd`);
    expect(output).toContain("warning: the distribution's etcd is also installed");
  });

  test("a member warns about the purge, names the rescue afterwards, and can be rescued", () => {
    onMachine(`${INSTALL_ETCD}
      ./cairn server --data-dir /var/lib/etcd/own 2>/tmp/log &
      ./cairn ctl --dial-timeout 2m --command-timeout 2m put greeting hello
      grep 'a purge of the package etcd-server would delete' /tmp/log
      dpkg --purge etcd-server
      until grep '"error".*has removed.*cairn ctl snapshot save FILE' /tmp/log; do sleep 0.1; done
      ./cairn ctl --command-timeout 2m put greeting later
      ./cairn ctl snapshot save /tmp/rescued.db
      ./cairn util get /tmp/rescued.db greeting | grep later
      [ "$(grep -c 'has removed or moved' /tmp/log)" = 1 ]`);
  });

  test("the unit gives the member restored files, but no empty directory", () => {
    onMachine(`dpkg --install cairn-kv_1_*.deb
      prepare() {
        sed -n 's/[$][$]/$/g; s/^ExecStartPre=[-+]*//p' /usr/lib/systemd/system/etcd.service | sh -e
      }
      export ETCD_DATA_DIR="/var/lib/etcd/a volume" ETCD_WAL_DIR=/srv/wal
      mkdir -p "$ETCD_DATA_DIR" $ETCD_WAL_DIR
      prepare
      [ -z "$(find /var/lib/etcd /srv/wal -user etcd)" ]
      store "$ETCD_DATA_DIR"
      touch /srv/wal/0.wal
      prepare
      [ -z "$(find "$ETCD_DATA_DIR" /srv/wal ! -user etcd)" ]`);
  });

  test("install.sh gives the member its directory, unless the volume is not mounted", () => {
    const output = onMachine(`mkdir -p /etc/etcd /srv/volume /tmp/bin
      ln -s /bin/true /tmp/bin/systemctl
      echo ETCD_DATA_DIR=/srv/volume >/etc/etcd/etcd.conf
      echo 'none /srv/volume tmpfs nofail' >/etc/fstab
      join() {
        printf 'ETCD_%s\\n' NAME=m INITIAL_CLUSTER{=m=http://m:2380,_STATE=existing} \\
          INITIAL_ADVERTISE_PEER_URLS=http://m:2380 | PATH=/tmp/bin:$PATH release/deploy/systemd/install.sh --join
      }
      fails join
      [ "$(stat -c %U /srv/volume)" = root ]
      mount /srv/volume
      join
      [ "$(stat -c %U /srv/volume)" = etcd ]`);
    expect(output).toContain("/srv/volume is in /etc/fstab, but is not mounted");
  });
});
