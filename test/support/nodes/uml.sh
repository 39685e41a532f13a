#!/bin/sh
# Runs a node in user-mode Linux. That is slower than a container, but has netem (and lacks nft for IP). Its writes go
# to a disk that only this kernel mounts, so a node that becomes a container again has its earlier files.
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
# The network namespace of an earlier container would still respond at this address.
ip netns delete "$name" 2>/dev/null || true
ip link show "$name-uml" >/dev/null 2>&1 || ip tuntap add "$name-uml" mode tap
ip link set "$name-uml" master nodes up

# Pinned to one CPU: each system call switches between two processes, which is much slower across CPUs.
pin="taskset --cpu-list $((${address##*.} % $(nproc)))"
$pin true 2>/dev/null || pin=

# The kernel keeps its memory in a file, which disappears with the world.
export TMPDIR="$disk"
echo "pkill -KILL -g $$" >"$disk/cut-power"
# Without gro=1, bulk TCP is very slow. The masked services would dominate the boot time, and no test needs them here.
exec setsid $pin "${0%/*}/../uml-kernel.sh" "$disk" \
  mem=768M umid="$name" uml_dir="$disk" con=null con0=null,fd:1 con1=null \
  root=/dev/root rootfstype=hostfs rootflags="$root" ro ubd0="$disk/written" init=/run/init \
  vec0:transport=tap,ifname="$name-uml",gro=1,mac="$MAC" ADDRESS="$address" quiet \
  systemd.mask=systemd-udevd.service systemd.mask=systemd-udev-trigger.service \
  systemd.mask=systemd-binfmt.service systemd.mask=e2scrub_reap.service \
  systemd.mask=prometheus.service systemd.mask=prometheus-node-exporter.service systemd.mask=bramble-gateway.service
