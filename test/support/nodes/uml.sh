#!/bin/sh
# A node with a kernel of its own, by user-mode Linux: slower, but it has netem whatever this machine's
# kernel lacks. (It lacks nft for IP itself.) It may have been a container before. What it writes goes to a disk that
# only this kernel mounts, so if it becomes a container again, it has the files that it had as one.
#
# uml.sh DISK GROUP NAME ADDRESS: called by node.sh.
set -eu
disk=$1 name=$3 address=$4
root=$disk/root
modules=$(echo /usr/lib/uml/modules/*)

if ! [ -e "$disk/written" ]; then
  mkdir -p "$root/lib/modules/${modules##*/}"
  mount --bind "$modules" "$root/lib/modules/${modules##*/}"
  install --mode=755 "${0%/*}/uml-init.sh" "$root/run/init"
  truncate --size=4G "$disk/written"
  mke2fs -q -t ext4 "$disk/written"
fi
# What it had as a container still answers for its address.
ip netns delete "$name" 2>/dev/null || true
ip link show "$name-uml" >/dev/null 2>&1 || ip tuntap add "$name-uml" mode tap
ip link set "$name-uml" master nodes up

# On one processor: each system call goes to and fro between two processes, which takes far longer from one
# processor to another.
pin="taskset --cpu-list $((${address##*.} % $(nproc)))"
$pin true 2>/dev/null || pin=

# It keeps its memory in a file, which goes with the world.
export TMPDIR="$disk"
echo "pkill -KILL -g $$" >"$disk/cut-power"
# Without gro=1 much data over TCP crawls. The masked services would take most of the start, and no test needs them here.
exec setsid $pin linux.uml mem=768M umid="$name" uml_dir="$disk" con=null con0=null,fd:1 con1=null \
  root=/dev/root rootfstype=hostfs rootflags="$root" ro ubd0="$disk/written" init=/run/init \
  vec0:transport=tap,ifname="$name-uml",gro=1,mac="$MAC" ADDRESS="$address" quiet \
  systemd.mask=systemd-udevd.service systemd.mask=systemd-udev-trigger.service \
  systemd.mask=systemd-binfmt.service systemd.mask=e2scrub_reap.service \
  systemd.mask=prometheus.service systemd.mask=prometheus-node-exporter.service systemd.mask=bramble-gateway.service
