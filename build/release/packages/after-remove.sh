#!/bin/sh
set -e
# Deletes what after-install.sh has added for a migration, when the package manager also removes the settings.
case "${1:-}" in purge | 0) ;; *) exit 0 ;; esac
drop_ins=/etc/systemd/system/etcd.service.d
rm -f $drop_ins/0-etcd-defaults.conf $drop_ins/zz-cairn-migration.conf
# A pending migration remains, because its file may be the only record of etcd's settings.
rmdir /var/lib/cairn-kv 2>/dev/null || true
