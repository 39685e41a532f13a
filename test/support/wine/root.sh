#!/bin/sh
# Builds a Debian 13 root file system with Wine, since Node 24 does not start under Debian 12's.
#
# root.sh FOLDER: FOLDER appears only when it is complete.
set -eu
rm -rf "$1.part"
# A prefix is complete only once its wineserver has exited.
mmdebstrap --quiet --variant=minbase --mode=root --aptopt='Acquire::Languages "none"' --dpkgopt=force-unsafe-io \
  --include=wine,wine64 \
  --customize-hook='unshare --net chroot "$1" env -i PATH=/usr/bin HOME=/root WINEDEBUG=-all \
    WINEDLLOVERRIDES=mscoree,mshtml= sh -c "wineboot --init && wineserver --wait"' \
  trixie "$1.part"
mv "$1.part" "$1"
