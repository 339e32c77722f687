#!/bin/sh
set -e
conf=/etc/etcd/etcd.conf
getent group etcd >/dev/null || groupadd --system etcd
getent passwd etcd >/dev/null || useradd --system --gid etcd --home-dir /var/lib/etcd --shell /usr/sbin/nologin etcd

# Prints the settings of the etcd that this machine had, without which the member would serve a new, empty store.
former_settings() {
  if [ -e $conf.rpmsave ]; then
    cat $conf.rpmsave
  elif [ ! -e /var/lib/etcd/member ] && { [ -e /etc/default/etcd ] || [ -e /var/lib/etcd/default/member ]; }; then
    # Debian's unit has these defaults. In etcd.conf, they would override the variables of a drop-in.
    for setting in "ETCD_NAME=$(uname -n)" ETCD_DATA_DIR=/var/lib/etcd/default; do
      grep -qs "^Environment=.*${setting%=*}=" /etc/systemd/system/etcd.service.d/*.conf || echo "$setting"
    done
    [ ! -e /etc/default/etcd ] || cat /etc/default/etcd
  fi
}

# At a first installation, dpkg passes "configure" without a previous version, and rpm passes 1.
case "$1:${2:-}" in configure: | 1:) is_first=yes ;; *) is_first=no ;; esac
if [ $is_first = yes ]; then
  former=$(former_settings)
  if [ -z "$former" ]; then
    # The clients of an existing member may rely on its history.
    [ -n "$(ls -A /var/lib/etcd 2>/dev/null)" ] || grep -q ETCD_COMPACT_WHEN_FULL $conf ||
      { echo; echo ETCD_COMPACT_WHEN_FULL=true; } >>$conf
  elif [ "$(grep -v '^#' $conf | tr '\n' ' ')" = "ETCD_NAME=default ETCD_DATA_DIR=/var/lib/etcd " ]; then
    sed -i '/^ETCD_/d' $conf
    cat >>$conf <<END
$former
END
    echo "cairn-kv: set up $conf for this machine's existing data. Check it before you start the service." >&2
  fi
  # Older packages of etcd mask the unit when they are removed.
  ! command -v deb-systemd-helper >/dev/null || deb-systemd-helper unmask etcd.service >/dev/null || true
fi

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# At a first installation, a running service is still etcd, whose data only the operator may have converted.
[ $is_first = yes ] || systemctl try-restart etcd
