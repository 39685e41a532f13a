#!/bin/bash
# Three servers that know each other by name get other addresses: all at once, and then one. Prints where the cluster
# has them. Runs in a mount namespace of its own, with a private /etc/hosts. Arguments: NODE PROGRAM FOLDER PORT
set -eu
node=$1 program=$2 folder=$3 port=$4
export BRAMBLE_INSECURE=1 BRAMBLE_SERVERS=n1.test:$port,n2.test:$port,n3.test:$port
peers=n1=n1.test:$port,n2=n2.test:$port,n3=n3.test:$port
declare -A pids
trap 'kill "${pids[@]}" 2>/dev/null || true; wait' EXIT
: >"$folder/hosts"
mount --bind "$folder/hosts" /etc/hosts

bramble() { "$node" "$program" "$@"; }
hosts() { printf '%s n1.test\n%s n2.test\n%s n3.test\n' "$@" >"$folder/hosts"; }
start() { # NODE ADDRESS
  "$node" "$program" server --node "$1" --listen "$2:$port" --data "$folder/$1" --peers "$peers" >/dev/null 2>>"$folder/$1.log" &
  pids[$1]=$!
}
stop() { kill "${pids[$1]}"; wait "${pids[$1]}" || true; }
# Waits until the cluster knows every server's present address.
known() {
  for _ in $(seq 100); do
    status=$(bramble status --json 2>/dev/null || true)
    for address in "$@"; do [[ $status == *"\"$address:$port\""* ]] || { sleep 0.2; continue 2; }; done
    echo "$*"
    return
  done
  echo "the cluster still says: $status" >&2
  return 1
}

hosts 127.0.0.11 127.0.0.12 127.0.0.13
start n1 127.0.0.11; start n2 127.0.0.12; start n3 127.0.0.13
bramble kv put key value --timeout 30s >/dev/null
known 127.0.0.11 127.0.0.12 127.0.0.13
stop n1; stop n2; stop n3
hosts 127.0.0.21 127.0.0.22 127.0.0.23
start n1 127.0.0.21; start n2 127.0.0.22; start n3 127.0.0.23
bramble kv get key --timeout 30s
known 127.0.0.21 127.0.0.22 127.0.0.23
stop n2
hosts 127.0.0.21 127.0.0.32 127.0.0.23
start n2 127.0.0.32
known 127.0.0.21 127.0.0.32 127.0.0.23
