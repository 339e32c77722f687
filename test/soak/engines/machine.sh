#!/usr/bin/env bash
# Machines with a real systemd, on one network of their own: each is a container with a network namespace.
#
#   machine.sh boot NAME ADDRESS      NAME is at ADDRESS (of 10.0.0.0/24) and runs when this ends
#   machine.sh run NAME COMMAND…      a command in it
#   machine.sh kill NAME              the end of a power failure; `boot` goes on from what its disk has
#   machine.sh wipe NAME              nothing is left of it
#
# $BASE has everything: rootfs, a Debian that all machines share and none changes, and machines/NAME.
# LOWER names other layers of files, EXTRA more arguments for systemd-nspawn.
set -euo pipefail
base=${BASE:?} name=$2 dir=$BASE/machines/$2
# The names of networks and control groups include that of BASE, so that machines of another BASE keep theirs.
own=$(basename "$base")
leader() { cat "$dir/leader"; }

add_network() {
  local address=$1
  if [ ! -e "/run/netns/$own-net" ]; then
    ip netns add "$own-net"
    ip -n "$own-net" link add br0 type bridge
    ip -n "$own-net" address add 10.0.0.254/24 dev br0
    ip -n "$own-net" link set br0 up
  fi
  [ ! -e "/run/netns/$own-$name" ] || return 0
  ip netns add "$own-$name"
  ip -n "$own-net" link add "p$name" type veth peer name host0 netns "$own-$name"
  ip -n "$own-net" link set "p$name" master br0 up
  ip -n "$own-$name" address add "$address/24" dev host0
  ip -n "$own-$name" link set host0 up
  ip -n "$own-$name" link set lo up
  ip -n "$own-$name" route add default via 10.0.0.254
}

# Prints the directory of the caller's control group in each mounted hierarchy.
caller_groups() {
  local controllers path filter mount root
  while IFS=: read -r _ controllers path; do
    if [ -n "$controllers" ]; then filter=(-t cgroup -O "$controllers"); else filter=(-t cgroup2); fi
    read -r mount root < <(findmnt -nrf -o TARGET,FSROOT "${filter[@]}") || continue
    # In a container, only a part of the hierarchy may be mounted.
    echo "$mount${path#"${root%/}"}"
  done </proc/self/cgroup
}

# Each systemd needs control groups of its own. They are created below those of the caller, so that the caller's limits
# apply to the machine, and so that whatever ends the caller's group also ends the machine.
enter_control_groups() {
  local parent group file
  for parent in $(caller_groups); do
    group=${parent%/}/$own-$name
    echo "$group" >>"$dir/groups"
    [ -d "$group" ] || mkdir "$group"
    # A cpuset of version 1 accepts no process until it has processors and memory nodes.
    if [ -e "$group/cpuset.effective_cpus" ]; then
      for file in cpus mems; do cat "$parent/cpuset.$file" >"$group/cpuset.$file"; done
    fi
    # By default, a whole machine would get as much CPU time as one thread of a busy host.
    [ ! -e "$group/cpu.shares" ] || echo 8192 >"$group/cpu.shares"
    echo "$BASHPID" >"$group/cgroup.procs"
  done
}

# Kills the processes that are left in the machine's groups, and removes the groups.
remove_control_groups() {
  local group
  [ -e "$dir/groups" ] || return 0
  while read -r group; do
    for _ in {1..300}; do
      [ -d "$group" ] || continue 2
      find "$group" -name cgroup.procs -exec cat {} + | grep -vx 0 | xargs -r kill -9 2>/dev/null || true
      find "$group" -depth -type d -delete 2>/dev/null || sleep 0.2
    done
    echo "cannot remove $group" >&2
    return 1
  done <"$dir/groups"
}

case "$1" in
boot)
  add_network "$3"
  mkdir -p "$dir"/{up,work,root}
  mountpoint -q "$dir/root" ||
    mount -t overlay overlay -o "lowerdir=${LOWER:-$base/rootfs},upperdir=$dir/up,workdir=$dir/work" "$dir/root"
  rm -f "$dir/leader"
  # shellcheck disable=SC2086
  (
    enter_control_groups
    # The control group namespace makes these groups the roots that the machine sees.
    export SYSTEMD_NSPAWN_USE_CGNS=1
    exec setsid systemd-nspawn --quiet --directory="$dir/root" --machine="$name" --boot --register=no --keep-unit \
      --network-namespace-path="/run/netns/$own-$name" --console=pipe --link-journal=no ${EXTRA:-}
  ) </dev/null >"$dir/console" 2>&1 &
  nspawn=$!
  until [ -s "$dir/leader" ]; do
    kill -0 "$nspawn" || { cat "$dir/console" >&2; exit 1; }
    for child in $(pgrep -P "$nspawn" || true); do
      [ "$(cat "/proc/$child/comm")" != systemd ] || echo "$child" >"$dir/leader"
    done
    sleep 0.2
  done
  # "degraded" is up, too: a container lacks things that some units want.
  until "$0" run "$name" systemctl is-system-running 2>/dev/null | grep -qE 'running|degraded'; do sleep 0.5; done ;;
run)
  shift 2
  exec nsenter -t "$(leader)" -a env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin HOME=/opt TERM=dumb "$@" ;;
kill)
  kill -9 "$(leader)"
  while kill -0 "$(leader)" 2>/dev/null; do sleep 0.1; done ;;
wipe)
  remove_control_groups
  umount -R "$dir/root" 2>/dev/null || true
  rm -rf --one-file-system "$dir"
  # The kernel removes the links of a deleted namespace only later, which could make the next boot fail.
  ip -n "$own-net" link del "p$name" 2>/dev/null || true
  ip netns del "$own-$name" 2>/dev/null || true
  # The network goes with its last machine.
  [ "$(ip netns list | grep -c "^$own-")" != 1 ] || ip netns del "$own-net" 2>/dev/null || true ;;
esac
