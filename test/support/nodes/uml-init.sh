#!/bin/sh
# The init process of a user-mode Linux node (uml.sh). It mounts the node's own disk as an overlay on the host's files,
# and then starts systemd.
set -eu
mount -t proc proc /proc
modprobe overlay
umount /proc
mount -t ext4 /dev/ubda /mnt
mkdir -p /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
ip link set lo up
ip link set vec0 name eth0
ip address add "$ADDRESS/24" dev eth0
ip link set eth0 up
ip route add default via "${ADDRESS%.*}.1"
exec switch_root /mnt/root /sbin/init
