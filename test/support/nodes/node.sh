#!/bin/sh
# Runs one node with systemd in the world (world.sh), until it is powered off or killed. Its disk is a
# layer over the image and stays for the next start.
#
# node.sh KIND IMAGE GROUP NAME ADDRESS KEY: KIND is container or uml, the script beside this one that
# starts it. KEY is the public key that may log in as the user pi.
set -eu
kind=$1 image=$2 group=$3 name=$4 address=$5 key=$6
disk=/run/nodes/$name
root=$disk/root
# A node keeps its hardware address when it comes back as another kind, so that its neighbours reach it at once.
export MAC="02:00:00:00:00:${address##*.}"

if ! [ -d "$disk" ]; then
  mkdir -p "$disk/upper" "$disk/work" "$root"
  mount -t overlay overlay -o "lowerdir=$image,upperdir=$disk/upper,workdir=$disk/work" "$root"
  echo "$name" >"$root/etc/hostname"
  printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$root/etc/hosts"
  mkdir -p "$root/home/pi/.ssh"
  echo "$key" >"$root/home/pi/.ssh/authorized_keys"
  cp "${0%/*}/python/sitecustomize.py" "$root"/etc/python3.*/
  # A node has no way out, so apt must take its lists for fresh.
  touch "$root/var/lib/apt/periodic/update-success-stamp" "$root/var/lib/apt/lists"
fi

exec sh "${0%/*}/$kind.sh" "$disk" "$group" "$name" "$address"
