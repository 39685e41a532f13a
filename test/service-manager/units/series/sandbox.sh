#!/bin/sh
# Runs a command in namespaces that look like a node to the commands that change a unit. A script stands for systemd:
# it keeps each running unit's number of starts in /run/model/running. Needs root.
set -eu
[ $$ = 1 ] || exec unshare --mount --net --pid --fork --kill-child --mount-proc sh "$0" "$@"

ip link set lo up
ip link add eth0 type veth peer name peer
ip address add 192.168.1.11/24 dev eth0
ip link set peer up
ip link set eth0 up
for folder in /run /usr/lib/systemd/system /sys/fs/cgroup; do mount -t tmpfs none $folder; done
mkdir -p /run/etc /run/model/bin /run/systemd/system
cp /etc/passwd /etc/group /run/etc
mount --bind /run/etc /etc
touch /usr/lib/systemd/system/bramble-members.path /sys/fs/cgroup/cgroup.controllers

tool() {
  { echo '#!/bin/sh' && cat; } >"/run/model/bin/$1"
  chmod +x "/run/model/bin/$1"
}
echo 'echo iputils' | tool arping
echo : | tool journalctl
echo : | tool sync
tool systemctl <<'END'
for unit; do :; done
link=/etc/systemd/system/multi-user.target.wants/$unit running=/run/model/running/$unit id=${unit%.service}.service
# A unit settles at once. Otherwise each command that starts one would wait for its whole time limit.
case "$1 $unit" in
  *start\ bramble-vip@*) settled=state ;;
  *start\ bramble-failover@*) settled=folder ;;
  *) settled= ;;
esac
if [ -n "$settled" ]; then
  runtime=/run/$(echo "${id%.service}" | tr @ /)
  mkdir -p "$runtime" && : >"$runtime/$settled"
fi
case "$1 $2" in
  enable*) : >"$link" ;;
  disable*) rm -f "$link" "$running" ;;
  start*) [ -e "$running" ] || echo 1 >"$running" ;;
  restart*) starts=0; [ ! -e "$running" ] || read -r starts <"$running"; echo $((starts + 1)) >"$running" ;;
  'show --property=ActiveState') [ -e "$running" ] && echo active || echo inactive ;;
  'show --property=Id,'*)
    printf '%s\n' "Id=$id" LoadState=loaded ActiveState=inactive Slice=system.slice TimeoutStopUSec=20s
    grep -hs ^ExecCondition= "/etc/systemd/system/$id.d"/* || true ;;
esac
END
PATH=/run/model/bin:$PATH exec "$@"
