#!/bin/sh
# The one-time migrations of the files that the playbooks of earlier releases wrote. The argument names the part, because
# each must run where the role writes its replacement. A migration prints a line if it has changed something.
#
# The monitoring role itself renames Grafana's datasource (datasource.py), since only Grafana can change its database, and
# recognizes the programs that it once installed without a record (survey.py).
set -e

remove() {
  rm "$1"
  echo "Removed $1"
}

journal() {
  if grep -qs 'Ansible managed' /etc/systemd/journald.conf.d/size.conf; then remove /etc/systemd/journald.conf.d/size.conf; fi
}

# This file overrides the owner's drop-ins, because it sorts last.
swap() {
  file=/etc/rpi/swap.conf.d/zram.conf
  if test "$(cat $file 2>/dev/null)" = "$(printf '[Main]\nMechanism=zram')"; then remove $file; fi
}

gateway() {
  file=/etc/systemd/system/bramble-gateway.service.d/requests.conf
  if grep -qs "^# Managed by bramble's" $file; then remove $file; fi
}

# These units hide those of the package.
backup() {
  test -e /etc/bramble/backup.py || return 0
  for unit in /etc/systemd/system/bramble-backup.service /etc/systemd/system/bramble-backup.timer; do
    if grep -qs "^# Managed by bramble's" $unit; then remove $unit; fi
  done
  systemctl --quiet reenable bramble-backup.timer
  remove /etc/bramble/backup.py
}

# Only for a Grafana that the role has installed. If it has a pin, grafana.list is the owner's.
grafana_source() {
  cd /etc/apt
  if test -e preferences.d/bramble-grafana || ! dpkg-query --show grafana >/dev/null 2>&1; then return 0; fi
  test "$(cat sources.list.d/grafana.list 2>/dev/null)" = "deb [signed-by=/etc/apt/keyrings/grafana.asc] $1 stable main" || return 0
  remove /etc/apt/sources.list.d/grafana.list
  grep -qrs keyrings/grafana.asc sources.list sources.list.d || rm -f keyrings/grafana.asc
}

grafana_variables() {
  pattern='^BRAMBLE_(PROMETHEUS_URL|DASHBOARDS)='
  grep -Eqs "$pattern" /etc/default/grafana-server || return 0
  sed -Ei "/$pattern/d" /etc/default/grafana-server
  echo "Removed bramble's variables from /etc/default/grafana-server"
}

"$@"
