---
# Replaces the cluster's data with a backup. One node, the seed, starts as a cluster of one, and the others get empty
# data directories. The role's main tasks then add them as members. No data moves until a trial restore has succeeded.

- name: Let no service hold up the recovery
  ansible.builtin.set_fact:
    bramble_recovers: true

- name: Warn of unsaved files
  ansible.builtin.include_tasks: guard.yml

- name: Create the keys
  ansible.builtin.include_tasks: keys.yml

- name: Install bramble
  ansible.builtin.include_tasks: install.yml
  when: bramble_found.version == ''

- name: Restore the backup
  vars:
    bramble_seed: "{{ restore_from_node | default(bramble_nodes[0], true) }}"
    bramble_scratch: /var/tmp/bramble-restore
    # Fencing tokens continue above this floor. A reflashed node's clock may be behind, so the later clock counts.
    bramble_restore_command: >-
      floor=$(date +%s); test "$floor" -gt {{ now().timestamp() | int }} || floor={{ now().timestamp() | int + 1 }};
      setpriv --reuid bramble --regid bramble --clear-groups bramble restore {{ bramble_scratch }}/backup --floor "${floor}000000"
      --node {{ bramble_id }} --listen {{ bramble_at }} --cluster {{ bramble_cluster }}
  block:
    - name: Verify the backup on the seed
      when: inventory_hostname == bramble_seed
      block:
        - name: Create a scratch folder # noqa: deprecated-command-syntax
          ansible.builtin.shell:
            cmd: rm -rf {{ bramble_scratch }} && mkdir -m 0700 {{ bramble_scratch }} && chown bramble {{ bramble_scratch }}
          changed_when: true

        - name: Copy the backup
          ansible.builtin.copy:
            src: "{{ restore_from if restore_from_node | default('') else restore_from | expanduser | realpath }}"
            remote_src: "{{ restore_from_node | default('', true) != '' }}"
            dest: "{{ bramble_scratch }}/backup"
            owner: bramble
            group: bramble
            mode: "0600"

        - name: Run a trial restore
          ansible.builtin.shell:
            cmd: "{{ bramble_restore_command }} --data {{ bramble_scratch }}/data && rm -rf {{ bramble_scratch }}/data"
            chdir: /
          register: bramble_trial_restore
          changed_when: false
          failed_when: false

    - name: Refuse a backup that cannot be restored
      ansible.builtin.fail:
        msg: >-
          Cannot restore {{ restore_from }}: {{ hostvars[bramble_seed].bramble_trial_restore.stderr }}
          The cluster's data is unchanged. Try another backup.
      when: hostvars[bramble_seed].bramble_trial_restore.rc != 0

    - name: Stop bramble on all nodes # noqa: command-instead-of-module
      ansible.builtin.shell:
        cmd: systemctl stop bramble-backup bramble-gateway 2>/dev/null; systemctl stop bramble-agent bramble
      changed_when: true

    # The data directory may be a mount point, so its contents move.
    - name: Move the old data aside
      ansible.builtin.shell:
        cmd: |
          set -e
          install -d -m 0750 -o bramble -g bramble /var/lib/bramble
          test -n "$(find /var/lib/bramble -mindepth 1 -maxdepth 1 ! -name lost+found)" || exit 0
          aside=/var/lib/bramble-before-restore/$(date --utc +%Y%m%dT%H%M%SZ)
          install -d -m 0700 "$aside"
          find /var/lib/bramble -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t "$aside" {} +
          sync --file-system "$aside" /var/lib/bramble
          echo "$aside"
      register: bramble_aside
      changed_when: bramble_aside.stdout != ''

    - name: Restore the backup on the seed # noqa: command-instead-of-shell
      ansible.builtin.shell:
        cmd: "{{ bramble_restore_command }} --data /var/lib/bramble --json"
        chdir: /
      register: bramble_restored
      changed_when: true
      when: inventory_hostname == bramble_seed

    - name: Make the servers join the restored cluster instead of forming a new one
      ansible.builtin.set_fact:
        bramble_found: "{{ bramble_found | combine({'begun': false}) }}"
        bramble_members: >-
          {% set all = [] %}{% for address in bramble_servers.split(',') if bramble_nodes | length > 1
          %}{% set _ = all.append({'address': address}) %}{% endfor %}{{ all }}

    - name: Configure bramble
      ansible.builtin.include_tasks: configure.yml

    - name: Record the former members that are not in the inventory
      vars:
        bramble_former: "{{ (hostvars[bramble_seed].bramble_restored.stdout | from_json).former }}"
        # A node that has joined since the backup is known only by its agent's address.
        bramble_absent: >-
          {% set all = bramble_former.members | list %}{%
          for host in bramble_nodes %}{% for agent in hostvars[host].bramble_found.agent.agents | default([]) %}{%
          set address = agent | regex_replace(':[0-9]+$', ':' ~ bramble_port | int) %}{%
          if address is match('[0-9.]+:') and address not in all | map(attribute='address') %}{% set _ = all.append({'id': '', 'address': address}) %}{%
          endif %}{% endfor %}{% endfor %}{{ all | rejectattr('address', 'in', bramble_servers.split(',')) | list }}
      block:
        - name: Let the agents look for the former members
          ansible.builtin.copy:
            content: "{{ {'clusterId': bramble_former.clusterId, 'members': bramble_absent} | to_nice_json }}\n"
            dest: /etc/bramble/former-cluster.json
            owner: root
            group: root
            mode: "0644"

        - name: Warn of former members
          ansible.builtin.debug:
            msg: >-
              WARNING: these former members are not in the inventory, and may still have the old data:
              {% for one in bramble_absent %}{{ one.id ~ ' (' ~ one.address ~ ')' if one.id else one.address }}{{ '.' if loop.last else ', ' }}{% endfor %}
              One that starts with it revives the old cluster beside this one, so that a job can run twice. bramble status reports such a node.
              Flash the SD card of each, which erases its data and its local backups, or start it without its network and move its data aside.
          when: inventory_hostname == bramble_seed and bramble_absent | length > 0

    - name: Start the seed
      ansible.builtin.systemd:
        name: bramble
        state: started
      when: inventory_hostname == bramble_seed

    - name: Wait until the seed leads
      ansible.builtin.command:
        cmd: bramble status --json --servers {{ bramble_at }}
      environment: "{{ bramble_client }}"
      register: bramble_seed_status
      changed_when: false
      failed_when: bramble_seed_status.rc not in [0, 1]
      until: bramble_seed_status.stdout != '' and (bramble_seed_status.stdout | from_json).leader == bramble_id
      retries: "{{ bramble_patience | int }}"
      delay: 1
      when: inventory_hostname == bramble_seed
  always:
    - name: Remove the scratch folder
      ansible.builtin.file:
        path: "{{ bramble_scratch }}"
        state: absent
