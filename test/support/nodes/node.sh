#!/bin/sh
# Runs one node in the world (world.sh) until it is powered off or killed. Its disk is an overlay on the image, and
# persists across boots. Its upper layer exists before the first boot if it comes from a cached cluster.
#
# node.sh KIND IMAGE GROUP NAME ADDRESS KEY: KIND is container or uml, and names the script that boots the node.
# KEY is the public key that may log in as the user pi.
set -eu
kind=$1 image=$2 group=$3 name=$4 address=$5 key=$6
disk=/run/nodes/$name
root=$disk/root
# A node keeps its MAC address when it restarts as another kind, so that its peers' ARP caches stay valid.
export MAC="02:00:00:00:00:${address##*.}"

if ! [ -d "$root" ]; then
  mkdir -p "$disk/upper" "$disk/work" "$root"
  mount -t overlay overlay -o "lowerdir=$image,upperdir=$disk/upper,workdir=$disk/work" "$root"
  echo "$name" >"$root/etc/hostname"
  printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$root/etc/hosts"
  mkdir -p "$root/home/pi/.ssh"
  echo "$key" >"$root/home/pi/.ssh/authorized_keys"
  cp "${0%/*}/python/sitecustomize.py" "$root"/etc/python3.*/
  # A node has no internet access, so apt must consider its package lists fresh.
  touch "$root/var/lib/apt/periodic/update-success-stamp" "$root/var/lib/apt/lists"
fi

exec sh "${0%/*}/$kind.sh" "$disk" "$group" "$name" "$address"
