# shellcheck shell=bash
# The steps of a migration from a distribution's etcd, for a disposable machine. They use systemd if it is running.
# The working directory contains the packages, and the real etcdctl as real-etcdctl.

UNIT=/etc/systemd/system/etcd.service
PACKAGED_UNIT=/usr/lib/systemd/system/etcd.service
URL=https://127.0.0.7:2379

fails() { if "$@"; then return 1; fi; }
package() { dpkg --no-triggers --force-depends "$@"; }
ctl() { ./real-etcdctl --dial-timeout 1m --command-timeout 1m "$@"; }
secure_ctl() { ctl --endpoints $URL --cacert /srv/cert.pem --cert /srv/cert.pem --key /srv/key.pem "$@"; }
drop_in() { mkdir -p $UNIT.d && printf '%s\n' '[Service]' "$@" >>$UNIT.d/override.conf; }

# Prints the values of a directive of the unit. As in systemd, an empty value resets the list.
directive() {
  local file=$PACKAGED_UNIT LC_ALL=C
  [ ! -e $UNIT ] || file=$UNIT
  { cat $file $UNIT.d/*.conf 2>/dev/null || true; } | sed -n "s/%H/$(uname -n)/; s/%p/etcd/; s/^$1=//p" | tac | sed '/^$/,$d' | tac
}

# Starts the service, and fails if it exits instead of serving. Its log is in /tmp/log.
start() {
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl restart etcd && return
    journalctl -u etcd -o cat -n 20 >/tmp/log
    systemctl stop etcd
    return 1
  fi
  : >/tmp/log
  # shellcheck disable=SC1090,SC2046
  (
    set -a +u
    export PATH $(directive Environment)
    for file in $(directive EnvironmentFile); do [ ! -e "${file#-}" ] || . "${file#-}"; done
    cd "/$(directive WorkingDirectory | tail -n 1)" || exit
    eval "exec setpriv --reuid etcd --regid etcd --clear-groups $(directive ExecStart)"
  ) >>/tmp/log 2>&1 &
  member=$!
  until grep -qE 'serving (insecure )?client (traffic|requests)' /tmp/log; do
    kill -0 $member 2>/dev/null || { tail -n 1 /tmp/log && return 1; }
    sleep 0.05
  done
}

stop() {
  if [ -d /run/systemd/system ]; then systemctl stop etcd; else kill "$member" && { wait "$member" || true; }; fi
}

# configure PLACE DATA: gives etcd an address and mutual TLS, with its settings in PLACE and its data as DATA says.
configure() {
  local settings=(listen-client-urls="$URL" advertise-client-urls="$URL" listen-peer-urls=http://127.0.0.7:2380)
  local tls=(cert-file=/srv/cert.pem key-file=/srv/key.pem trusted-ca-file=/srv/cert.pem client-cert-auth=true)
  local file=/etc/default/etcd default=/var/lib/etcd/default variables flags unit=$UNIT
  [ ! -e /etc/etcd/etcd.conf ] || file=/etc/etcd/etcd.conf default=/var/lib/etcd/default.etcd
  settings+=(heartbeat-interval=20 election-timeout=200)
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /srv/key.pem -out /srv/cert.pem \
    -subj /CN=db -addext subjectAltName=IP:127.0.0.7 2>/dev/null
  chown etcd /srv/key.pem
  install -d -m 700 -o etcd -g etcd /var/lib/etcd /srv/volume
  case $2 in
    /var/lib/etcd) settings+=(data-dir=/var/lib/etcd) ;;
    volume | stale-copy) settings+=(data-dir=/srv/volume/data) ;;
    separate-log) settings+=(wal-dir=/srv/volume/wal) ;;
  esac
  variables=$(printf '%s\n' "${settings[@]}" "${tls[@]}" | sed -E 's/^[^=]*/ETCD_\U&/; y/-/_/')
  [[ ${settings[*]} == *data-dir* ]] || settings+=(data-dir="$default")
  flags=$(printf ' --%s' "${settings[@]}" "${tls[@]}")
  case $1 in
    defaults-file) echo "$variables" >>$file ;;
    drop-in)
      # Fedora's own file would override Environment=.
      [ $file = /etc/default/etcd ] || drop_in EnvironmentFile=
      drop_in "Environment=${variables//$'\n'/ }" ;;
    own-unit | packaged-unit)
      if [ "$1" = own-unit ]; then cp $PACKAGED_UNIT $UNIT; else unit=$PACKAGED_UNIT; fi
      sed -i "/^Environment/d; s|^ExecStart=.*|ExecStart=/usr/bin/etcd$flags|" $unit ;;
    yaml)
      { printf '%s\n' "${settings[@]}" client-transport-security:; printf '  %s\n' "${tls[@]}"; } | sed 's/=/: /' >/srv/etcd.yml
      echo ETCD_CONFIG_FILE=/srv/etcd.yml >>$file ;;
  esac
  start
  if [ "$2" = stale-copy ]; then
    stop
    cp -a /srv/volume/data $default
    start
  fi
  secure_ctl put secret kept
  observe >/tmp/before
  stop
}

# Prints the addresses, the members and the keys, and fails if a client needs no certificate.
observe() {
  local request=(curl --silent --fail --noproxy '*' --output /dev/null --cacert /srv/cert.pem "$URL/version")
  secure_ctl get --prefix ''
  secure_ctl member list
  ss -Hltn | awk '{ print $4 }' | sort
  "${request[@]}" --cert /srv/cert.pem --key /srv/key.pem
  fails "${request[@]}"
}

migrate() {
  package --remove etcd-server
  package --install "$@" cairn-kv_1_*.deb
}

# recover.sh must find the running member. If the settings are YAML, it must say that it cannot read them.
check_recovery_script() (
  expected='the cluster has a quorum'
  [ ! -e /srv/etcd.yml ] || expected='follow the manual steps'
  if [ ! -d /run/systemd/system ]; then
    # shellcheck disable=SC2317
    systemctl() {
      case $* in
        *=EnvironmentFiles*) directive EnvironmentFile | sed 's/^-//; s/$/ (ignore_errors=yes)/' ;;
        *=Environment*) directive Environment | xargs ;;
        cat*) echo "ExecStart=$(directive ExecStart)" ;;
        *=WorkingDirectory*) directive WorkingDirectory | tail -n 1 ;;
      esac
    }
    export -f systemctl directive
    export UNIT PACKAGED_UNIT PATH=$PWD:$PATH
  fi
  fails bash /usr/share/doc/cairn-kv/deploy/systemd/recover.sh force-new-cluster </dev/null 2>/tmp/recovery
  grep "$expected" /tmp/recovery || fails cat /tmp/recovery
)

expect_same_member() {
  start
  observe >/tmp/after
  diff /tmp/before /tmp/after
  grep -x kept /tmp/after
  while [ -e /var/lib/cairn-kv/pending-migration ]; do sleep 0.05; done
  check_recovery_script
  stop
  etcd --version | grep cairn
}

# Without systemd, makes journalctl report the service's latest run, with the command line that the unit has now.
record_journal() {
  cp /tmp/log /tmp/journal
  printf '%s\n' INVOCATION_ID=1 "_CMDLINE=$(directive ExecStart | sed 's/ [$]DAEMON_ARGS//')" >>/tmp/journal
  printf '#!/bin/sh\ncat /tmp/journal\n' >/usr/bin/journalctl
  chmod +x /usr/bin/journalctl
}
