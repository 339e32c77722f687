#!/bin/sh
# Only the Debian package has this script. It does not declare a conflict with etcd-server, because apt would then
# remove a running etcd before this script could object, and a later installation of etcd-server would remove cairn.
set -e
case "$1" in install | upgrade) ;; *) exit 0 ;; esac

case "$1 $(dpkg-query --show --showformat='${db:Status-Status}' etcd-server 2>/dev/null || true)" in
  upgrade* | "install " | "install not-installed" | "install config-files") ;;
  *)
    cat >&2 <<'END'
cairn-kv: etcd-server is installed, so nothing was changed. To migrate its data and settings:
  1. Save a snapshot outside of /var/lib/etcd: etcdctl snapshot save /var/backups/etcd.db
  2. If 'dpkg --verify etcd-server' lists etcd.service, keep your edits of that unit:
     cp -n /lib/systemd/system/etcd.service /etc/systemd/system
  3. On every member: apt remove etcd-server
     Do not purge it, because that deletes /var/lib/etcd.
  4. On every member, install this package again, and run: systemctl enable --now --no-block etcd
The data of etcd 3.4 needs one more step. First read docs/guides/migrating-from-etcd.md.
END
    exit 1 ;;
esac

# A removed package keeps this script until it is purged, and then deletes the data, the user and the unit's links.
script=${DPKG_ADMINDIR:-/var/lib/dpkg}/info/etcd-server.postrm
[ -e "$script" ] || exit 0
# After a rollback to etcd, dpkg presents the next migration to after-install.sh as an upgrade.
[ "$1" = upgrade ] || install -D -m 600 /dev/null /etc/etcd/etcd.conf.replaces-etcd
rm "$script"
echo "cairn-kv: warning: a purge of the removed package etcd-server would have deleted /var/lib/etcd." >&2
echo "cairn-kv: deleted $script to prevent that." >&2
