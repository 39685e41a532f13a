#!/bin/sh
# Runs a node in systemd-nspawn, on this machine's kernel. It boots in seconds.
#
# container.sh DISK GROUP NAME ADDRESS: called by node.sh.
set -eu
disk=$1 group=$2 name=$3 address=$4

if ! [ -e "/run/netns/$name" ]; then
  ip netns add "$name"
  ip link add "$name" type veth peer name eth0 address "$MAC" netns "$name"
  ip link set "$name" master nodes up
  ip -n "$name" link set lo up
  ip -n "$name" address add "$address/24" dev eth0
  ip -n "$name" link set eth0 up
  ip -n "$name" route add default via "${address%.*}.1"
fi

# Each node needs its own cgroup, or its systemd would see the processes of the others.
for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup/memory \
  /sys/fs/cgroup/cpu /sys/fs/cgroup/cpuacct /sys/fs/cgroup/pids; do
  [ -e "$hierarchy/cgroup.procs" ] || continue
  mkdir -p "$hierarchy/$group-$name"
  echo $$ >"$hierarchy/$group-$name/cgroup.procs"
done

export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
# nspawn exits with 133 when the node reboots. A Docker engine on the node needs bpf and keyctl.
status=133
while [ "$status" = 133 ]; do
  systemd-nspawn --quiet --boot --directory="$disk/root" --machine="$name" --register=no --keep-unit \
    --network-namespace-path="/run/netns/$name" --capability=CAP_NET_ADMIN --console=pipe \
    --system-call-filter="bpf keyctl" \
    --link-journal=no --resolv-conf=off --timezone=off &
  # Kills the node's init, by its PID in the world. nspawn then exits.
  echo "pkill -KILL -P $!" >"$disk/cut-power"
  status=0
  wait $! || status=$?
done
exit "$status"
