#!/bin/sh
# Unpacks Debian's Docker engine without installing it, so that no service starts and the machine's own Docker stays.
#
# docker-programs.sh FOLDER: FOLDER must not exist, and appears only when it is complete.
set -eu
folder=$1
part=$folder.part
rm -rf "$part"
mkdir -p "$part/packages"
cd "$part/packages"
# Since Debian 13, the client is a package of its own.
apt-get --quiet=2 download docker.io containerd busybox-static $(apt-cache --names-only search '^docker-cli$' | cut -d' ' -f1)
for package in *.deb; do dpkg --extract "$package" "$part"; done
cd /
rm -r "$part/packages"
mv "$part" "$folder"
