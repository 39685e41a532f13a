#!/bin/sh
# Restores a backup into a container's empty data volume.
#
#   bramble-restore [FLAG…] <BACKUP   runs bramble restore with these flags on the backup from standard input
#   bramble-restore --wait            for an init container: holds back the first pod until the above has succeeded
set -eu

if [ "${1:-}" = --wait ]; then
  case $BRAMBLE_NODE in *-0) ;; *) exit 0 ;; esac
  for entry in "$BRAMBLE_DATA"/*; do
    if [ -e "$entry" ] && [ "${entry##*/}" != lost+found ]; then
      echo 'Not waiting for a backup: the volume already has data.'
      exit 0
    fi
  done
  echo "Waiting for a backup: kubectl exec -i $BRAMBLE_NODE -c restore -- bramble-restore <FILE"
  until [ -e /tmp/restored ]; do sleep 1; done
  # The end of this container kills bramble-restore, which has yet to report its success.
  exec sleep 2
fi

if [ -t 0 ]; then
  echo 'Usage: bramble-restore [FLAG…] <BACKUP, without a terminal (docker compose run -T, kubectl exec -i)' >&2
  exit 2
fi
trap 'rm -f /tmp/backup' EXIT
cat >/tmp/backup
bramble restore /tmp/backup --json "$@" >/dev/null
echo 'Restored the backup. Once the servers run, add each of the others with: bramble members add NAME'
: >/tmp/restored
