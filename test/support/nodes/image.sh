#!/bin/sh
# Builds the root file system of the test nodes: Debian with systemd, ssh and a user pi who may use sudo, like a
# freshly flashed SD card. Nodes have no internet access, so the packages that tests install are in apt's cache.
#
# image.sh FOLDER SUITE: FOLDER must not exist, and appears only when it is complete.
set -eu
folder=$1 suite=$2
part=$folder.part
rm -rf "$part"
cached='prometheus prometheus-node-exporter prometheus-alertmanager chrony cloud-init nftables ufw cron'

mmdebstrap --quiet --variant=minbase --mode=root --skip=cleanup/apt \
  --aptopt='Acquire::Languages "none"' --aptopt='Acquire::GzipIndexes "true"' \
  --aptopt='Dir::Cache::pkgcache ""' --aptopt='Dir::Cache::srcpkgcache ""' \
  --dpkgopt=force-unsafe-io \
  --include=systemd,systemd-sysv,dbus,udev,kmod,procps,openssh-server,sudo,python3,python3-apt \
  --include=iproute2,iputils-ping,libatomic1,ca-certificates,systemd-timesyncd \
  --customize-hook='chroot "$1" apt-get clean' \
  --customize-hook="chroot \"\$1\" apt-get install --yes --quiet=2 --download-only --no-install-recommends $cached" \
  --customize-hook='chroot "$1" apt-get download libatomic1 systemd-timesyncd && mv "$1"/*.deb "$1/var/cache/apt/archives"' \
  --customize-hook='chroot "$1" useradd --create-home --shell /bin/bash pi' \
  --customize-hook='echo "pi ALL=(ALL) NOPASSWD: ALL" >"$1/etc/sudoers.d/pi"' \
  --customize-hook='rm -f "$1/etc/machine-id" && touch "$1/etc/machine-id"' \
  --customize-hook='rm -f "$1/etc/resolv.conf" && touch "$1/etc/resolv.conf"' \
  "$suite" "$part"
mkdir -p "$part/var/lib/apt/periodic"

# apt parses its package lists several times for each installation. Keep only the cached packages in them.
ls "$part/var/cache/apt/archives" | cut -d_ -f1 >"$folder.had"
for list in "$part"/var/lib/apt/lists/*_Packages.lz4; do
  chroot "$part" /usr/lib/apt/apt-helper cat-file "${list#"$part"}" |
    awk -v RS= -v ORS='\n\n' 'FILENAME != "-" { while (i++ < NF) had[$i]; next } $2 in had' "$folder.had" - \
      >"${list%.lz4}"
  rm "$list"
done
rm "$folder.had"
mv "$part" "$folder"
