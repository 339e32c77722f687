#!/bin/sh
set -e
getent passwd etcd >/dev/null || useradd --system --user-group --home-dir /var/lib/etcd --shell /usr/sbin/nologin etcd
# Only a first installation gets this setting, because the clients of an existing member may rely on its history.
# In that case, dpkg passes "configure" without a previous version, and rpm passes 1.
case "$1:${2:-}" in configure: | 1:)
  [ -n "$(ls -A /var/lib/etcd 2>/dev/null)" ] || grep -q ETCD_COMPACT_WHEN_FULL /etc/etcd/etcd.conf ||
    { echo; echo ETCD_COMPACT_WHEN_FULL=true; } >>/etc/etcd/etcd.conf ;;
esac
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# After an upgrade the new program runs; a member that did not run stays as it is.
systemctl try-restart etcd
