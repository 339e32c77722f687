// Installs cairn beside and over Debian's etcd with the real apt and dpkg, in a temporary overlay of this machine.
// No service manager runs there, so the unit's commands are run by a shell. test/soak/engines uses systemd itself.

import { expect, test } from "bun:test";
import guide from "../../../docs/guides/migrating-from-etcd.md" with { type: "text" };
import { disposableMachine, INSTALLER, onMachine } from "./disposable-machine.ts";

const INSTALL_ETCD = "dpkg --install etcd-*.deb; store /var/lib/etcd/default";

onMachine.describe("on a machine with Debian's etcd", () => {
  const { onMachine } = disposableMachine("cairn");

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
      grep quota-backend-bytes /etc/default/etcd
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

  test("the guide's commands keep the packaged unit if it was edited", () => {
    const commands = /^if dpkg --verify.*$/m.exec(guide)[0];
    onMachine(`${INSTALL_ETCD}
      ${commands}
      fails ls /etc/systemd/system/etcd.service
      echo '# edited' >>/lib/systemd/system/etcd.service
      ${commands}
      grep edited /etc/systemd/system/etcd.service`);
  });

  test("only an upgrade restarts a running service", () => {
    onMachine(`mkdir -p /run/systemd/system
      printf '#!/bin/sh\\necho "$*" >>/tmp/calls\\n' >/usr/bin/systemctl
      chmod +x /usr/bin/systemctl
      dpkg --install cairn-kv_1_*.deb
      [ "$(cat /tmp/calls)" = daemon-reload ]
      mount --bind cairn $(readlink -f /usr/bin/cairn)
      upgrade() { : >/tmp/calls; sh /var/lib/dpkg/info/cairn-kv.postinst configure 1; }
      echo ETCD_UNKNOWN=1 >>/etc/etcd/etcd.conf
      upgrade
      grep -x 'try-restart etcd' /tmp/calls
      echo ETCD_MEMORY_LIMIT=2048 >>/etc/etcd/etcd.conf
      upgrade 2>/tmp/errors
      grep 'add a unit' /tmp/errors
      grep 'the member was not restarted' /tmp/errors
      fails grep restart /tmp/calls
      rm /etc/etcd/etcd.conf
      upgrade
      grep -x 'try-restart etcd' /tmp/calls`);
  });

  test("install.sh changes nothing if only the new release refuses the settings", () => {
    onMachine(`printf '#!/bin/sh\\necho "$*" >>/tmp/calls\\n' >/usr/bin/systemctl
      chmod +x /usr/bin/systemctl
      ${INSTALLER}
      mount --bind cairn release/etcd
      # The installed release prints the given error.
      upgrade_from() {
        printf '#!/bin/sh\\necho "%s" >&2\\n' "$1" >/usr/local/bin/etcd
        : >/tmp/calls
        release/deploy/systemd/install.sh 2>/tmp/errors
      }
      echo ETCD_UNKNOWN=1 >>/etc/etcd/etcd.conf
      upgrade_from ""
      grep -x 'restart etcd' /tmp/calls
      echo ETCD_MEMORY_LIMIT=2048 >>/etc/etcd/etcd.conf
      for error in "" "Error: unknown variable ETCD_UNKNOWN is ignored"; do
        fails upgrade_from "$error"
        grep 'add a unit' /tmp/errors
        grep -q '^echo' /usr/local/bin/etcd
        [ ! -s /tmp/calls ]
      done
      upgrade_from "Error: a drop-in has the rest"
      cmp cairn /usr/local/bin/etcd`);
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
      until grep '"error".*has removed.*cairn ctl --endpoints URL snapshot save FILE' /tmp/log; do sleep 0.1; done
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
