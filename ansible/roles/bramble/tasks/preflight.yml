---
# Changes nothing. Leaves `bramble_found`, what there is on the node, `bramble_build`, the checksum of the package
# for it, and `bramble_at`, the node's address, for the tasks and nodes that come later.

- name: See what there is
  ansible.builtin.shell:
    cmd: |
      version=$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' bramble 2>/dev/null)
      config=$(cat /etc/bramble/server.json 2>/dev/null)
      key=$(sha256sum /etc/bramble/cluster.key 2>/dev/null)
      second=$(sha256sum /etc/bramble/second.key 2>/dev/null)
      running=$(systemctl is-active --quiet bramble && echo true || echo false)
      case $version in "installed "*) version=${version#* } ;; *) version= ;; esac
      # A server that waits for its cluster to form has no more than the head of a log.
      begun=$(cd /var/lib/bramble 2>/dev/null && { find wal -type f -size +200c; find snapshots store damaged-* -type f; } 2>/dev/null \
        | grep -q . && echo true || echo false)
      # A program that began before its files were as they are still works with the old ones. When that was is counted back
      # from now: a board without a clock may have begun at another time.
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
      # A package that was installed in another way is not the one that is kept here.
      current=$(dpkg-deb --field current.deb Version 2>/dev/null)
      if test "$current" = "$version"; then
        build=$(sha256sum current.deb 2>/dev/null)
      fi
      previous=$(dpkg-deb --field previous.deb Version 2>/dev/null)
      # Only there while a package is being installed, or since that was broken off.
      next=$(sha256sum next.deb 2>/dev/null)
      since=$(cat since 2>/dev/null)
      printf '{"architecture":"%s","version":"%s","build":"%s","previous":"%s","since":"%s","key":"%s","running":%s,' \
        "$(dpkg --print-architecture)" "$version" "${build%% *}" "$previous" "$since" "${key%% *}" "$running"
      printf '"begun":%s,"current":"%s","next":"%s","second":"%s",' "$begun" "$current" "${next%% *}" "${second%% *}"
      printf '"addresses":"%s",' "$(hostname -I)"
      printf '"outdated":{"server":%s,"agent":%s},"config":%s}' "$server" "$agent" "${config:-{\}}"
  register: bramble_look
  changed_when: false
  check_mode: false

# sudo would take the variable away.
- name: See at which address ssh reached the node
  ansible.builtin.command:
    cmd: printenv SSH_CONNECTION
  become: false
  register: bramble_connection
  changed_when: false
  failed_when: false
  check_mode: false

- name: Remember what there is
  ansible.builtin.set_fact:
    bramble_found: "{{ bramble_look.stdout | from_json }}"

- name: Remember the node's address
  ansible.builtin.set_fact:
    bramble_at: "{{ bramble_address }}:{{ bramble_port }}"

- name: Look at the package for it
  ansible.builtin.stat:
    path: "{{ bramble_package }}"
    checksum_algorithm: sha256
  delegate_to: localhost
  become: false
  register: bramble_package_file

- name: Remember which build it is, and whether the node had another address before
  ansible.builtin.set_fact:
    bramble_build: "{{ bramble_package_file.stat.checksum | default('') }}"
    bramble_moved: "{{ bramble_found.begun and bramble_found.config.listen | default(bramble_at) != bramble_at }}"

- name: Refuse what cannot work
  ansible.builtin.assert:
    that: bramble_problems | length == 0
    fail_msg: "{{ bramble_problems }}"
    quiet: true
  vars:
    bramble_problems: "{{ bramble_checks | rejectattr('fine') | map(attribute='otherwise') }}"
    bramble_checks:
      - fine: "{{ groups['bramble'] | difference(ansible_play_hosts_all) | length == 0 }}"
        otherwise: "This is for the cluster as a whole: run it without --limit."
      - fine: "{{ inventory_hostname is match('[a-z0-9-]{1,32}$') }}"
        otherwise: The name must be 1 to 32 of a-z, 0-9 and -.
      - fine: "{{ bramble_cluster is string and bramble_cluster is match('[A-Za-z0-9._-]{1,64}$') }}"
        otherwise: bramble_cluster is {{ bramble_cluster | to_json }}; it must be a text of 1 to 64 of A-Z, a-z, 0-9, ., _ and -.
      - fine: "{{ ansible_facts.distribution_major_version is version('12', '>=') }}"
        otherwise: This needs Debian 12 or Raspberry Pi OS Bookworm, or later.
      - fine: "{{ bramble_found.architecture in bramble_architectures }}"
        otherwise: >-
          The system is {{ bramble_found.architecture }}, and there is no package for it. On a Raspberry Pi install the
          64-bit system.
      # A server keeps its name and its cluster: it would not start with others, and the others neither after the next reboot.
      - fine: "{{ not bramble_found.begun or bramble_found.config.node | default(inventory_hostname) == inventory_hostname }}"
        otherwise: >-
          The node at {{ bramble_address }} is {{ bramble_found.config.node | default('') }} in its cluster, and keeps that
          name with its data. Mend the names and addresses in the inventory; or, to make it {{ inventory_hostname }}, let
          reset.yml --limit {{ inventory_hostname }} empty it first.
      - fine: "{{ not bramble_found.begun or bramble_found.config.cluster | default(bramble_cluster) == bramble_cluster }}"
        otherwise: >-
          The node belongs to the cluster "{{ bramble_found.config.cluster | default('') }}", which keeps its name;
          bramble_cluster is "{{ bramble_cluster }}".
      - fine: "{{ bramble_address is match('[0-9]+[.][0-9]+[.][0-9]+[.][0-9]+$') }}"
        otherwise: bramble_address is "{{ bramble_address }}"; it must be the node's IPv4 address.
      - fine: "{{ bramble_address is not match('127[.]') and (bramble_found.addresses is not defined or bramble_address in bramble_own_addresses) }}"
        otherwise: >-
          The other nodes cannot reach {{ inventory_hostname }} at {{ bramble_address }}: {{
          'that is each machine itself' if bramble_address is match('127[.]') else 'the node does not have that address' }}.
          Set bramble_address for it in the inventory, to the address at which the other nodes reach it. It has {{
          bramble_own_addresses | join(', ') or 'no address' }}.
      # The servers know each other by their old addresses, and only a majority can agree on new ones.
      - fine: "{{ not bramble_moved or bramble_movers | length == 1 or bramble_movers | length * 2 < groups['bramble'] | length }}"
        otherwise: >-
          The addresses or ports of {{ bramble_movers | join(', ') }} have changed, and so many at once would never find each
          other again. Let the nodes have their old addresses as well, and change one of them in the inventory for each run.
      - fine: "{{ bramble_twins | length == 0 }}"
        otherwise: "{{ bramble_address }} is also the address of {{ bramble_twins | join(', ') }} in the inventory."
      - fine: "{{ bramble_found.key == '' or (bramble_keys ~ '/cluster.key') is file }}"
        otherwise: >-
          The node has a cluster's key, but {{ bramble_keys }} has none, and a new one would shut all clients out. Copy that
          folder from the machine that set the cluster up; if that is lost: {{ bramble_fetch }}
      - fine: "{{ bramble_found.key in [''] + bramble_sums or (bramble_keys ~ '/cluster.key') is not file }}"
        otherwise: >-
          The node has another cluster key than {{ bramble_keys }}, and would lose the other nodes with that one. If the node
          is right, move the folder away and get its key: {{ bramble_fetch }}. If it was in another cluster before, empty it
          there by apt purge bramble.
      - fine: "{{ bramble_build != '' or (bramble_found.version != '' and not bramble_needs_package | default(false))
          or bramble_found.architecture not in bramble_architectures }}"
        otherwise: There is no {{ bramble_package }}; make it by npm run build.
    bramble_architectures: [arm64, amd64]
    bramble_movers: >-
      {{ ansible_play_hosts_all | intersect(groups['bramble']) | map('extract', hostvars)
         | selectattr('bramble_moved', 'defined') | selectattr('bramble_moved') | map(attribute='inventory_hostname') | sort }}
    bramble_twins: >-
      {{ ansible_play_hosts_all | intersect(groups['bramble']) | difference([inventory_hostname]) | map('extract', hostvars)
         | selectattr('bramble_at', 'defined') | selectattr('bramble_at', 'eq', bramble_at)
         | map(attribute='inventory_hostname') | sort }}
    # While the key changes a node may still have the one before.
    bramble_sums: "{{ query('ansible.builtin.file', *bramble_own, rstrip=false) | map('hash', 'sha256') }}"
    bramble_own: "{{ [bramble_keys ~ '/cluster.key', bramble_keys ~ '/previous.key'] | select('file') }}"
    # The other keys derive from it, and the agents' token is made anew.
    bramble_fetch: >-
      ansible {{ inventory_hostname }} --become -m fetch -a 'src=/etc/bramble/cluster.key dest={{ bramble_keys }}/ flat=true'
