#!/bin/sh
# Prepares the keys of a deployment in /keys, with a folder for each role, so that a container mounts only its own.
#
#   bramble-keys create   creates the cluster key and a first API token unless they exist, then derives
#   bramble-keys derive   derives the client, gateway and observer keys from /keys/cluster/cluster.key
set -eu
cd /keys

case "${1:-}" in
  create)
    [ -e cluster/cluster.key ] || bramble key new cluster/cluster.key
    [ -e gateway/tokens.json ] ||
      bramble gateway token admin --may read,write,administer --tokens gateway/tokens.json >/dev/null
    ;;
  derive) ;;
  *)
    echo 'Usage: bramble-keys create|derive' >&2
    exit 2
    ;;
esac

# Derive every time, since the cluster key may have been replaced. Running containers may be reading the old files.
for role in client gateway observer; do
  rm -f "$role/$role.key.new"
  bramble key derive cluster/cluster.key "$role/$role.key.new" --role "$role" --quiet
  mv -f "$role/$role.key.new" "$role/$role.key"
  sync "$role" || true
done
