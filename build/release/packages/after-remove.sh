#!/bin/sh
set -e
# Deletes what after-install.sh has added for a migration, when the package manager also removes the settings.
case "${1:-}" in purge | 0) ;; *) exit 0 ;; esac
drop_ins=/etc/systemd/system/etcd.service.d
rm -rf /var/lib/cairn-kv $drop_ins/0-etcd-defaults.conf $drop_ins/zz-cairn-migration.conf
