---
# Runs on one node, and makes the membership match the inventory. It adds members before it removes any, so that
# fault tolerance never drops further than necessary.

- name: Compare the members with the inventory
  ansible.builtin.set_fact:
    bramble_new: "{{ bramble_ids | difference(bramble_members | map(attribute='id')) | sort }}"
    # New members, and members whose address changed.
    bramble_to_add: "{{ bramble_wanted | difference(bramble_present) | sort }}"
    bramble_gone: "{{ bramble_members | map(attribute='id') | difference(bramble_ids) | sort }}"
  vars:
    bramble_wanted: "{{ bramble_ids | zip(bramble_servers | split(',')) | map('join', '=') }}"
    bramble_present: "{{ bramble_members | map(attribute='id') | zip(bramble_members | map(attribute='address')) | map('join', '=') }}"

- name: Refuse the inventory of another cluster
  ansible.builtin.assert:
    that: bramble_gone | length * 2 <= bramble_members | length
    fail_msg: >-
      Most of the cluster's members ({{ bramble_members | map(attribute='id') | join(', ') }}) are not in this inventory
      ({{ bramble_ids | join(', ') }}). Check that it is the right inventory. To shrink a cluster, remove fewer nodes at a time.
    quiet: true

- name: Add new members and update changed addresses
  ansible.builtin.command:
    cmd: "bramble members add {{ item }}"
  environment: "{{ bramble_client }}"
  loop: "{{ bramble_to_add }}"
  register: bramble_added
  # A new server must first request to join, which it does every second.
  until: bramble_added.rc == 0
  retries: 30
  delay: 1
  changed_when: true

- name: Wait until the new members have caught up and vote
  ansible.builtin.command:
    cmd: bramble status --json
  environment: "{{ bramble_client }}"
  register: bramble_promoted
  changed_when: false
  failed_when: bramble_promoted.rc not in [0, 1]
  until: >-
    bramble_promoted.stdout != '' and bramble_new | difference((bramble_promoted.stdout | from_json).members
    | selectattr('voter') | map(attribute='id')) | length == 0
  retries: "{{ bramble_patience | int }}"
  delay: 1
  when: bramble_new | length > 0

- name: Remove members that are not in the inventory
  ansible.builtin.command:
    cmd: "bramble members remove {{ item }}"
  environment: "{{ bramble_client }}"
  loop: "{{ bramble_gone }}"
  register: bramble_removed
  until: bramble_removed.rc == 0
  retries: 10
  delay: 1
  changed_when: true

- name: Report the removed members
  ansible.builtin.debug:
    msg: >-
      {{ item }} is no longer a member. If its server still runs, no client uses it. Power the node off.
      {{ bramble_removed.results | selectattr('item', 'eq', item) | map(attribute='stderr_lines', default=[]) | flatten
         | select('match', 'Warning') | join(' ') | default('The members have all the data.', true) }}
      Reflashing it would erase its backups and your own files, so copy those first.
      If its SD card is lost, replace the secrets on it with rotate-keys.yml -e rotate_lost_card=true.
  loop: "{{ bramble_gone }}"
