---
# Changes nothing. Sets the facts `bramble_found` (the state of the node), `bramble_id` and `bramble_at` (its address and port).

- name: Inspect the installation
  ansible.builtin.shell:
    cmd: |
      version=$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' bramble 2>/dev/null)
      # A power cut can leave a new file empty, cut short or filled with zeros. It then counts as missing, and is written again.
      settings() {
        test -s "$1" && python3 -ISc 'import json, sys; print(json.dumps(dict(json.load(sys.stdin.buffer))))' <"$1" || echo '{}'
      }
      checksum() { grep -Eq '[0-9a-fA-F]{64}' "$1" && sha256sum "$1"; }
      config=$(settings /etc/bramble/server.json 2>/dev/null)
      agent_config=$(settings /etc/bramble/agent.json 2>/dev/null)
      backup_config=$(settings /etc/bramble/backup.json 2>/dev/null)
      key=$(checksum /etc/bramble/cluster.key 2>/dev/null)
      second=$(checksum /etc/bramble/second.key 2>/dev/null)
      running=$(systemctl is-active --quiet bramble && echo true || echo false)
      case $version in "installed "*) version=${version#* } ;; *) version= ;; esac
      # A server that waits for its cluster to form has only a WAL header.
      begun=$(cd /var/lib/bramble 2>/dev/null && { find wal -type f -size +200c; find snapshots store damaged-* -type f; } 2>/dev/null \
        | grep -q . && echo true || echo false)
      # A process that started before its files last changed still uses the old ones. Its start time comes from the uptime,
      # because a board without a real-time clock may have had a wrong time then.
      outdated() {
        began=$(systemctl show --property=ExecMainStartTimestampMonotonic --value "$1")
        shift
        read -r up idle </proc/uptime
        since=$(($(date +%s%2N) - ${up%.*}${up#*.} + ${began:-0} / 10000))
        test "${began:-0}" -gt 0 && find "$@" -newerct "@$((since / 100)).$((since / 10 % 10))9" 2>/dev/null | grep -q . \
          && echo true || echo false
      }
      program=$(readlink -f /usr/bin/bramble)
      server=$(outdated bramble "$program" /etc/bramble/server.json /etc/bramble/cluster.key /etc/bramble/second.key)
      agent=$(outdated bramble-agent "$program" /etc/bramble/agent.json /etc/bramble/observer.key /etc/bramble/agent.token)
      cd /var/cache/bramble 2>/dev/null
      # If bramble was installed by other means, the cached package is not the installed one.
      current=$(dpkg-deb --field current.deb Version 2>/dev/null)
      if test "$current" = "$version"; then
        build=$(sha256sum current.deb 2>/dev/null)
      fi
      previous=$(dpkg-deb --field previous.deb Version 2>/dev/null)
      previous_supports=$(grep -ax '[0-9]*' previous.supports 2>/dev/null)
      # next.deb exists only during an installation, or after an interrupted one.
      next=$(sha256sum next.deb 2>/dev/null)
      since=$(cat since 2>/dev/null)
      active=$(for unit in bramble bramble-agent bramble-gateway; do
        systemctl is-active $unit 2>/dev/null | grep -qx -e active -e activating && printf '%s ' $unit; done)
      PATH=$PATH:/usr/sbin:/sbin
      missing=$(for tool in nft:nftables tc:iproute2 {{ 'sftp:openssh-client' if bramble_backup_target else '' }} \
        {{ 'arping:iputils-arping' if bramble_vips else '' }} \
        {{ 'host:bind9-host' if bramble_uses_host else '' }}; do
        command -v ${tool%:*} >/dev/null || printf '%s ' ${tool#*:}; done)
      if grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf; then firewall=ufw
      elif nft list ruleset 2>/dev/null | sed '/^table inet bramble/,/^}/d' | grep -qw -e drop -e reject; then firewall=nftables
      elif iptables -S INPUT 2>/dev/null | grep -qw -e DROP -e REJECT; then firewall=iptables
      fi
      schedule=$(systemd-analyze calendar {{ bramble_backup_schedule | quote }} >/dev/null 2>&1 \
        && systemd-analyze timespan {{ bramble_backup_jitter | quote }} >/dev/null 2>&1 && echo true || echo false)
      # `bramble init` and `bramble join` set this variable. gateway.yml removes it, so the inventory then defines the members.
      adoptable=$(grep -qs ^BRAMBLE_MEMBERS_FILE= /etc/bramble/agent.env && echo true || echo false)
      unit_settings=$(ls /etc/bramble/*/*.env >/dev/null 2>&1 && echo true || echo false)
      units=$({ ls /etc/systemd/system/*.wants; systemctl list-units --plain 'bramble-*@*'; } 2>/dev/null \
        | grep -Eq 'bramble-(vip|failover|work)@' && test -n "$version" && echo true || echo false)
      unsaved=$(ls /run/bramble-*/*/unsaved >/dev/null 2>&1 && echo true || echo false)
      # The previous release lacks the commands of a rolling change, and accepts no retiring tokens.
      is_current=$(timeout 60 bramble may-stop --help >/dev/null 2>&1 && echo true || echo false)
      incomplete=$(test -e /etc/bramble/incomplete && echo true || echo false)
      root=$(test "$(id -u)" = 0 && echo true || echo false)
      printf '{"architecture":"%s","version":"%s","build":"%s","previous":"%s","since":"%s","key":"%s","running":%s,' \
        "$(dpkg --print-architecture)" "$version" "${build%% *}" "$previous" "$since" "${key%% *}" "$running"
      printf '"begun":%s,"current":"%s","next":"%s","second":"%s",' "$begun" "$current" "${next%% *}" "${second%% *}"
      printf '"previous_supports":%s,' "${previous_supports:-null}"
      printf '"addresses":"%s","active":"%s","missing":"%s",' "$(hostname -I)" "$active" "$missing"
      printf '"firewall":"%s","schedule":%s,"root":%s,' "$firewall" "$schedule" "$root"
      printf '"is_current":%s,"incomplete":%s,' "$is_current" "$incomplete"
      printf '"adoptable":%s,"unit_settings":%s,"backup":%s,' "$adoptable" "$unit_settings" "$backup_config"
      printf '"units":%s,"unsaved":%s,"client":%s,' "$units" "$unsaved" "$(settings /etc/bramble/client.json 2>/dev/null)"
      printf '"outdated":{"server":%s,"agent":%s},"config":%s,"agent":%s}' "$server" "$agent" "$config" "$agent_config"
  register: bramble_survey
  changed_when: false
  check_mode: false

# sudo would clear the variable.
- name: Read the address that SSH reached
  ansible.builtin.command:
    cmd: printenv SSH_CONNECTION
  become: false
  vars:
    ansible_become: false
  register: bramble_connection
  changed_when: false
  failed_when: false
  check_mode: false

- name: Record the installation
  ansible.builtin.set_fact:
    bramble_found: "{{ bramble_survey.stdout | from_json }}"

- name: Record the node's member ID and address
  ansible.builtin.set_fact:
    bramble_id: "{{ bramble_wanted_id | string }}"
    bramble_at: "{{ bramble_ip }}:{{ bramble_port | int }}"
