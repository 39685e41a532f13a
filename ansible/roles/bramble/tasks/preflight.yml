---
# Refuses what cannot work, and changes nothing on the nodes. Sets the facts of survey.yml and package.yml.

- name: Check the operating system
  ansible.builtin.include_role:
    name: base
    tasks_from: preflight

- name: Check the types of the variables
  ansible.builtin.validate_argument_spec:
    argument_spec: "{{ (lookup('ansible.builtin.file', role_path ~ '/meta/argument_specs.yml') | from_yaml).argument_specs.main.options }}"

- name: Inspect the node
  ansible.builtin.include_tasks: survey.yml

- name: Find the package
  ansible.builtin.include_tasks: package.yml

- name: Record whether the node's address has changed
  ansible.builtin.set_fact:
    bramble_moved: "{{ bramble_has_identity and bramble_found.config.listen | default(bramble_at) != bramble_at }}"
    bramble_checked: true
    # ansible_play_batch shrinks during the next task, as soon as one node fails it.
    bramble_surveyed: "{{ ansible_play_batch | intersect(bramble_nodes) | sort }}"
  vars:
    bramble_has_identity: "{{ bramble_found.begun and not bramble_replaces_data | default(false) }}"

- name: Adopt a cluster that was set up without Ansible
  ansible.builtin.include_tasks: adopt.yml
  when:
    - bramble_found.adoptable | default(false)
    - (bramble_keys_path ~ '/cluster.key') is not file and bramble_keys_outside_inventory
    - >-
      inventory_hostname == bramble_nodes | select('in', bramble_surveyed) | map('extract', hostvars)
      | selectattr('bramble_found.adoptable') | map(attribute='inventory_hostname') | first

# The package converts the nodes' files in the same way, so both sides end up with the same checksums.
- name: Convert the controller's keys, tokens and certificates to UTF-8
  ansible.builtin.command:
    argv: >-
      {{ [ansible_playbook_python, role_path ~ '/files/keys.py', 'convert', bramble_keys_path]
         + ([bramble_gateway_certificate, bramble_gateway_certificate_key] if bramble_gateway_has_tls else []) }}
  delegate_to: localhost
  become: false
  # Each node may have a certificate of its own, or share it with the others.
  throttle: 1
  when: bramble_gateway_has_tls or inventory_hostname == ansible_play_batch[0]
  vars:
    ansible_become: false
  register: bramble_converted
  changed_when: bramble_converted.stdout | default('') != ''

- name: Name the controller's converted files
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  when: bramble_lines | length > 0
  vars:
    bramble_lines: "{{ bramble_converted.stdout_lines | default([]) }}"

# `assert` would evaluate all checks a second time for its message.
- name: Check the inventory against the node
  ansible.builtin.fail:
    msg: "{{ bramble_problems }}"
  when: bramble_problems | length > 0
  vars:
    bramble_problems: "{{ bramble_checks | rejectattr('ok') | map(attribute='otherwise') }}"
    bramble_checks:
      - ok: "{{ inventory_hostname in bramble_nodes }}"
        otherwise: >-
          {{ inventory_hostname }} is not in the inventory group "{{ bramble_group }}". Add it, or set bramble_group to the group of
          the cluster's nodes.
      - ok: "{{ bramble_nodes | difference(bramble_surveyed) | length == 0 }}"
        otherwise: This play must include all nodes of the cluster at once. Run it without --limit and without serial.
      - ok: "{{ bramble_found.root | default(true) }}"
        otherwise: "The role needs root. Add become: true to the play."
      - ok: "{{ bramble_id is match('[a-z0-9-]{1,32}$') }}"
        otherwise: The member ID "{{ bramble_id }}" is invalid. Set bramble_name for this node to 1 to 32 of a-z, 0-9 and -.
      - ok: "{{ bramble_peers | selectattr('bramble_id', 'eq', bramble_id) | list | length == 0 }}"
        otherwise: Another node also has the member ID "{{ bramble_id }}". Set bramble_name for one of them.
      - ok: "{{ bramble_cluster is string and bramble_cluster is match('[A-Za-z0-9._-]{1,64}$') }}"
        otherwise: bramble_cluster is {{ bramble_cluster | to_json }}; it must be a string of 1 to 64 of A-Z, a-z, 0-9, ., _ and -.
      - ok: "{{ [bramble_port, bramble_agent_port] | map('int') | reject('in', range(1024, 65536)) | list | length == 0 }}"
        otherwise: bramble_port and bramble_agent_port are {{ bramble_port }} and {{ bramble_agent_port }}; both must be 1024 to 65535.
      - ok: "{{ bramble_gateway_port | int in range(1, 65536) }}"
        otherwise: bramble_gateway_listen is "{{ bramble_gateway_listen }}"; it must be an address and a port, such as 0.0.0.0:7780.
      - ok: "{{ bramble_found.architecture in bramble_architectures }}"
        otherwise: There is no package for the architecture {{ bramble_found.architecture }}. On a Raspberry Pi, install the 64-bit system.
      # A server refuses to start on data that belongs to another member ID or cluster name.
      - ok: "{{ not bramble_has_identity or bramble_found.config.node | default(bramble_id) == bramble_id }}"
        otherwise: >-
          The node at {{ bramble_ip }} is {{ bramble_found.config.node | default('') }} in its cluster, and its data keeps that ID.
          Fix the names and addresses in the inventory. To make it {{ bramble_id }}, as after cloning an SD card, first erase it with
          reset.yml --limit {{ inventory_hostname }}. That deletes its keys, its local backups and its replica, so data that no other
          node has is lost. To keep it, first run bramble backup FILE, and copy the file to another machine.
      - ok: "{{ not bramble_has_identity or bramble_found.config.cluster | default(bramble_cluster) == bramble_cluster }}"
        otherwise: >-
          The node belongs to the cluster "{{ bramble_found.config.cluster | default('') }}", which cannot be renamed, but
          bramble_cluster is "{{ bramble_cluster }}".
      - ok: "{{ bramble_ip is match('[0-9]+[.][0-9]+[.][0-9]+[.][0-9]+$') }}"
        otherwise: bramble_address is "{{ bramble_ip }}"; it must be the node's IPv4 address. A host name belongs in ansible_host.
      - ok: "{{ bramble_ip is not match('127[.]') and (bramble_found.addresses is not defined or bramble_ip in bramble_own_addresses) }}"
        otherwise: >-
          The other nodes cannot reach {{ inventory_hostname }} at {{ bramble_ip }}: {{
          'that is a loopback address' if bramble_ip is match('127[.]') else 'the node does not have that address' }}.
          Set bramble_address for it to the address at which the other nodes reach it. It has {{
          bramble_own_addresses | join(', ') or 'no address' }}.
      # The servers know each other by their old addresses, and only a majority can commit new ones.
      - ok: "{{ not bramble_moved or bramble_movers | length == 1 or bramble_movers | length * 2 < bramble_nodes | length }}"
        otherwise: >-
          The addresses or ports of {{ bramble_movers | join(', ') }} have changed, which would cost the cluster its quorum.
          Run sudo bramble init --listen NEW-ADDRESS on each of them, which keeps the data, and then this playbook again.
      - ok: "{{ bramble_twins | length == 0 }}"
        otherwise: "{{ bramble_ip }} is also the address of {{ bramble_twins | join(', ') }} in the inventory."
      # Ansible would parse each key as an inventory file, and print it as a host name or in an error.
      - ok: "{{ (bramble_keys_path ~ '/cluster.key') is file or bramble_keys_outside_inventory }}"
        otherwise: >-
          The keys would go to {{ bramble_keys_path }}, but Ansible reads every file in that folder as part of the inventory.
          Pass the inventory's file to -i instead of its folder, or set bramble_keys to a folder outside it.
      - ok: "{{ bramble_found.key == '' or (bramble_keys_path ~ '/cluster.key') is file }}"
        otherwise: >-
          The node has a cluster key, but {{ bramble_keys_path }} has none, and a new key would lock out all clients. Copy that
          folder from the machine that set up the cluster. If it is lost, run: {{ bramble_fetch }}
      - ok: "{{ bramble_found.key in [''] + bramble_sums or (bramble_keys_path ~ '/cluster.key') is not file }}"
        otherwise: >-
          The node has another cluster key than {{ bramble_keys_path }}, and replacing it would cut the node off from its peers.
          If the node's key is right, move the folder away and run: {{ bramble_fetch }}. If the node belonged to another cluster,
          erase it with apt purge bramble. That deletes its keys, tokens, settings and replica, so data that no other node of that
          cluster has is lost. To keep it, first run sudo bramble backup FILE there.
      - ok: "{{ bramble_declaration.vip | map(attribute='address') | map('string') | reject('match', '[0-9]+([.][0-9]+){3}$') | list | length == 0 }}"
        otherwise: Each address in bramble_vips must be an IPv4 address without a prefix length, such as 192.168.1.53.
      - ok: "{{ bramble_ip not in bramble_declaration.vip | map(attribute='address') }}"
        otherwise: bramble_vips has {{ bramble_ip }}, which is the address of {{ inventory_hostname }}. Choose an unused address.
      - ok: "{{ bramble_unit_names | reject('match', '[A-Za-z0-9_.][A-Za-z0-9_.-]{0,63}$') | list | length == 0 }}"
        otherwise: Each name in bramble_services and bramble_workers must be up to 64 letters, digits, dots, dashes and underscores.
      - ok: "{{ bramble_declared | reject('match', 'bramble-vip@') | unique(true) | list | length == bramble_unit_names | length }}"
        otherwise: bramble_services or bramble_workers has two entries with the same name.
      - ok: "{{ bramble_tasks_path == '' or bramble_tasks_path is file }}"
        otherwise: bramble_tasks names {{ bramble_tasks_path }}, which is not a file on this machine. Copy it there, or remove the variable.
      - ok: "{{ bramble_package_problem == '' }}"
        otherwise: "{{ bramble_package_problem }}"
      - ok: "{{ not bramble_backup | bool or bramble_found.schedule | default(true) }}"
        otherwise: >-
          bramble_backup_schedule is {{ bramble_backup_schedule | to_json }} and bramble_backup_jitter is {{ bramble_backup_jitter | to_json }}.
          They must be a systemd calendar expression such as daily or "03:00" (in quotes), and a time span such as 1h.
      - ok: "{{ bramble_backup_keep | int >= 1 and bramble_backup_max_age_hours | float > 0 }}"
        otherwise: "bramble_backup_keep and bramble_backup_max_age_hours must be positive. To disable backups, set bramble_backup: false."
      - ok: "{{ bramble_backup_folder is match('/[^\"%]+$') and bramble_backup_folder is not match('/var/lib/bramble(/|$)') }}"
        otherwise: bramble_backup_folder is "{{ bramble_backup_folder }}"; it must be an absolute path outside the server's data directory.
      - ok: "{{ not bramble_backup | bool or bramble_backup_folder is not match('(/var)?/tmp(/|$)') }}"
        otherwise: bramble_backup_folder is "{{ bramble_backup_folder }}", but the system deletes old files there. Choose another folder.
      - ok: "{{ bramble_backup_target is not search(':[0-9]+[:/]') }}"
        otherwise: bramble_backup_copy_to is "{{ bramble_backup_target }}"; it must be USER@HOST:FOLDER. The port belongs in bramble_backup_copy_port.
      - ok: "{{ bramble_backup_target is match('$|[A-Za-z0-9_][^@: ]*@[^@:/ ]+:[^\"]*$') }}"
        otherwise: bramble_backup_copy_to is "{{ bramble_backup_target }}"; it must be USER@HOST:FOLDER, such as backup@nas.local:bramble.
      - ok: >-
          {{ not bramble_found.adoptable | default(false) or not bramble_found.backup.copy_to | default('')
             or bramble_backup_target != '' or not bramble_backup | bool }}
        otherwise: >-
          The node copies its backups to {{ bramble_found.backup.copy_to | default('') }}, which site.yml would end. Set
          bramble_backup_copy_to to that destination, or first run on the node: sudo bramble auto-backup enable --no-copy
    bramble_has_identity: "{{ bramble_found.begun and not bramble_replaces_data | default(false) }}"
    bramble_unit_names: "{{ (bramble_declaration.failover + bramble_declaration.work) | map(attribute='name') | map('string') | list }}"
    bramble_movers: "{{ bramble_surveyed | map('extract', hostvars) | selectattr('bramble_moved') | map(attribute='inventory_hostname') }}"
    bramble_peers: >-
      {% set peers = [] %}{% for host in bramble_surveyed if host != inventory_hostname %}{% set _ = peers.append(
      {'host': host, 'bramble_id': hostvars[host].bramble_id, 'bramble_at': hostvars[host].bramble_at}) %}{% endfor %}{{ peers }}
    bramble_twins: "{{ bramble_peers | selectattr('bramble_at', 'eq', bramble_at) | map(attribute='host') }}"
    # During a rotation, a node may still have the previous key. Before its upgrade, it has the original of a converted one.
    bramble_sums: "{{ query('ansible.builtin.file', *bramble_own, rstrip=false) | map('hash', 'sha256') }}"
    bramble_own: >-
      {{ [bramble_keys_path] | product(['/', '/bramble-originals/'], ['cluster.key', 'previous.key'], ['', '.original'])
         | map('join') | select('file') }}
    # The other keys derive from the cluster key, and the tokens are recreated.
    bramble_fetch: >-
      ansible {{ inventory_hostname }} --become -m fetch -a 'src=/etc/bramble/cluster.key dest={{ bramble_keys_path }}/ flat=true'

- name: Check the releases, and what an upgrade would break
  ansible.builtin.include_tasks: upgrade-check.yml

- name: Check the ports and firewalls
  ansible.builtin.include_tasks: network.yml
  when: bramble_found.active is defined
