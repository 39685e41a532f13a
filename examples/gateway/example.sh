#!/bin/sh
# Acquires the lock `files`, appends two records, reads the first as an event, and resumes after it.
# Run: BRAMBLE=http://127.0.0.1:7780 sh example.sh
set -eu
url=${BRAMBLE:-http://127.0.0.1:7780}/v1
lines=$(mktemp -u) && mkfifo "$lines"
curl -sN -X POST "$url/locks/files" >"$lines" &
holder=$!
exec 3<"$lines" && rm "$lines"
while read -r line <&3; do case $line in *'"token":'*) break ;; esac; done
token=${line#*'"token":'} && token=${token%%,*}

for text in "one from sh" "two from sh"; do
  curl -sf -H "Bramble-Token: files:$token" -d "$text" "$url/logs/file_7"
done
kill $holder # releases the lock

id=$(curl -sN "$url/logs/file_7?last=2&limit=1&as=events" | sed -n 's/^id: //p')
curl -sN -H "Last-Event-ID: $id" "$url/logs/file_7?limit=1&as=events" | grep ^data
