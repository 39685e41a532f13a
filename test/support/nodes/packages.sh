#!/bin/sh
# Downloads Debian packages that only one test needs, with the dependencies that the nodes' image lacks.
#
# packages.sh FOLDER IMAGE PACKAGE…: FOLDER must not exist, and appears only when it is complete.
set -eu
folder=$1 image=$2
shift 2
part=$folder.part
rm -rf "$part"
mkdir -p "$part/lists/partial" "$part/archives/partial"
apt() {
  apt-get --quiet=2 -o Dir="$image" -o Dir::State::status="$image/var/lib/dpkg/status" -o Dir::State::lists="$part/lists" \
    -o Dir::Cache="$part" -o Dir::Log="$part" -o Debug::NoLocking=1 -o Acquire::Languages=none "$@"
}
apt update
apt install --yes --download-only --no-install-recommends "$@"
mv "$part/archives" "$folder"
rm -rf "$part"
