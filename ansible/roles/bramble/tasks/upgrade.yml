---
# Installs the package if the node has another build. Runs on one node at a time.

- name: Upgrade the node
  when: bramble_found.build != bramble_build
  block:
    # The package's installation reloads systemd.
    - name: Migrate the gateway's settings
      ansible.builtin.include_role:
        name: base
        tasks_from: migrate
      vars:
        base_migration: gateway

    - name: Install the new version
      ansible.builtin.include_tasks: install.yml

    # rollback.yml undoes the latest upgrade by this time, which comes from the controller. If the controller's clock was set back,
    # the value still sorts after all earlier ones.
    - name: Record the time of the upgrade
      ansible.builtin.copy:
        content: "{{ bramble_now if bramble_now > bramble_latest else bramble_latest ~ '+' }}\n"
        dest: "{{ bramble_cache }}/since"
        owner: root
        group: root
        mode: "0644"
      vars:
        bramble_now: "{{ now(utc=true, fmt='%Y-%m-%dT%H:%M:%SZ') }}"
        bramble_all: "{{ ansible_play_hosts_all | map('extract', hostvars, 'bramble_found') }}"
        bramble_latest: "{{ bramble_all | map(attribute='since') | max }}"

    - name: Make the upgrade durable
      ansible.builtin.include_role:
        name: base
        tasks_from: sync

    - name: Restart the node and wait for it
      ansible.builtin.include_tasks: restart.yml
      vars:
        bramble_checks_others: true
      when: not ansible_check_mode

# The package is installed, but the old process still runs.
- name: Complete an interrupted upgrade
  ansible.builtin.include_tasks: restart.yml
  vars:
    bramble_checks_others: true
  when: bramble_found.build == bramble_build and bramble_found.outdated.server and not ansible_check_mode

- name: Restart the units that an interrupted run has left on the other program
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: restart }
  when: bramble_found.build == bramble_build and bramble_found.units | default(false)
