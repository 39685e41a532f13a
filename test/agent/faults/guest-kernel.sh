#!/bin/bash
# The parts of guest-kernel.ts that run outside the test's process. A request and its reply are one line each, on the
# guest's console. FOLDER has the console's two named pipes.
#
#   guest-kernel.sh                        in the guest: serves requests
#   guest-kernel.sh run FOLDER COMMAND…    runs a command in the guest, with this standard input
#   guest-kernel.sh wrap FOLDER COMMAND…   in a private mount namespace: runs a command whose tc acts in the guest

mode=${1:-serve} folder=$2
case $mode in
serve)
  stty raw -echo
  echo ready
  while read -r id command; do
    output=$(eval "$command" 2>&1)
    echo "$id $? ${output@Q}"
  done
  ;;
run)
  shift 2
  IFS= read -r -d '' input
  exec 3<>"$folder/requests" 4<>"$folder/replies"
  flock 3
  echo "$$ ${*@Q} <<<${input@Q}" >&3
  # This skips the kernel's messages, and replies to callers that were killed.
  until [[ $id == "$$" ]]; do read -r -t 120 id code output <&4 || exit; done
  eval "output=$output"
  echo "$output" >&$((code == 0 ? 1 : 2))
  exit "$code"
  ;;
wrap)
  shift 2
  # The guest has no nft for IP, so tc injects partitions too.
  mount --bind "$folder/tc" /usr/sbin/tc && mount --bind /bin/false /usr/sbin/nft && exec "$@"
  ;;
esac
