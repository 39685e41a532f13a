#!/bin/sh
# Runs a Docker engine in mount, network and PID namespaces of its own, until the end of stdin. Nothing inside can reach
# this machine's own engine or network.
#
# docker-machine.sh FLAG…: passes the flags to dockerd. Prints "ready" when the engine responds.
set -eu

if [ "${1-}" = inside ]; then
  shift
  mount --make-rprivate /
  mount -t tmpfs -o mode=755 bramble-test /run
  # The engine and containerd write there whatever their flags say.
  for folder in etc opt; do
    mkdir -p "/run/overlay/$folder/upper" "/run/overlay/$folder/work"
    mount -t overlay overlay -o "lowerdir=/$folder,upperdir=/run/overlay/$folder/upper,workdir=/run/overlay/$folder/work" "/$folder"
  done
  ip link set lo up
  echo '{}' >/run/daemon.json
  dockerd --config-file /run/daemon.json --host "$DOCKER_HOST" --data-root /run/docker-data \
    --exec-opt native.cgroupdriver=cgroupfs "$@" >&2 &
  until docker info >/dev/null 2>&1; do
    kill -0 $!
    sleep 0.2
  done
  echo ready
  cat >/dev/null
  exit
fi

group=bramble-docker-$$
unshare --mount --net --pid --mount-proc --fork --kill-child sh "$0" inside --cgroup-parent "/$group" "$@" || true
for cgroup in "/sys/fs/cgroup/$group" /sys/fs/cgroup/*/"$group"; do
  [ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -exec rmdir {} +
done
