#!/bin/sh
# Creates the mount, network and PID namespaces that test nodes run in. Their init process only waits for the end of
# stdin. The test holds the other end, so however it ends, the kernel kills every process inside and removes the mounts,
# networks and files.
#
# world.sh SUBNET: finds a free number N for the network SUBNET.N.0/24, in which this machine is .1.
# Prints "N PID" when it is ready. PID is the init process, for nsenter.
set -eu

if [ "${1-}" = inside ]; then
  mount --make-rprivate /
  # Also separates /run/netns and nspawn's files from the machine's.
  mount -t tmpfs -o mode=755 bramble-test /run
  mkdir -p /run/netns /run/lock
  ip link set lo up
  ip link add nodes type bridge
  ip link set nodes up
  echo ready
  cat >/dev/null
  exit
fi

subnet=$1
here=$(cd "$(dirname "$0")" && pwd)
ready=$(mktemp -u)
mkfifo "$ready"
# A background command of a shell would get /dev/null for its stdin.
exec 3<&0
unshare --mount --net --pid --mount-proc --fork --kill-child sh "$here/world.sh" inside <&3 3<&- >"$ready" &
outer=$!
exec 3<&-
read -r _ <"$ready"
rm "$ready"
first=$(ps -o pid= --ppid "$outer" | tr -d ' ')

# Does not start at the lowest number, so that a new world is not mistaken for the remains of an old one.
number=$((first % 250))
tries=0
until ip link add "bramble-test$number" type veth peer name uplink netns "$first" 2>/dev/null; do
  number=$(((number + 1) % 250))
  tries=$((tries + 1))
  [ "$tries" -lt 250 ]
done
nsenter -t "$first" -n sh -c 'ip link set uplink master nodes && ip link set uplink up'
ip address add "$subnet.$number.1/24" dev "bramble-test$number"
ip link set "bramble-test$number" up
echo "$number $first"

wait "$outer" || true
# The kernel removes the interface only after a delay, and never removes the nodes' empty cgroups.
ip link delete "bramble-test$number" 2>/dev/null || true
for group in /sys/fs/cgroup/bramble-test"$number"-* /sys/fs/cgroup/*/bramble-test"$number"-*; do
  [ -d "$group" ] || continue
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    find "$group" -depth -type d -exec rmdir {} + 2>/dev/null && break
    sleep 0.2
  done
done
