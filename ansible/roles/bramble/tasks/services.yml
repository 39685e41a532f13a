---
# Makes the node's addresses, services and workers match the inventory. Those that the owner has set up by hand stay.

# This ends on all nodes before the next step begins, so that a folder's saves can follow a new address.
- name: Disable the units that have left the inventory
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: remove, declared: "{{ bramble_declared }}", declaration: "{{ bramble_declaration }}" }
  when: bramble_found.managed.split() | difference(bramble_declared) | length > 0

# Releases up to 0.12.0 lack this command, and exit with 2.
- name: Configure the addresses, services and workers
  ansible.builtin.command:
    cmd: bramble apply-units
    stdin: "{{ bramble_declaration | to_json }}"
  vars:
    # An entry may contain a password.
    ansible_no_target_syslog: true
  register: bramble_applied
  changed_when: bramble_applied.rc == 0 and bramble_applied.stdout | from_json | selectattr('isChanged') | list | length > 0
  failed_when: bramble_applied.rc not in [0, 2]
  when: bramble_declared | length > 0

- name: Report what the configuration has found
  ansible.builtin.debug:
    msg: "{{ bramble_applied.stderr_lines }}"
  when: bramble_applied.rc | default(1) == 0 and bramble_applied.stderr != ''

- name: Configure the addresses of an earlier release
  ansible.builtin.include_tasks: vip.yml
  when: bramble_applied.rc | default(0) == 2

- name: Record the units that must run
  ansible.builtin.set_fact:
    bramble_to_start: "{{ bramble_declared }}"

- name: Start new units and restart outdated ones, one node at a time
  ansible.builtin.include_tasks:
    file: units.yml
    apply:
      delegate_to: "{{ bramble_node }}"
      run_once: true
  vars:
    bramble_request: { action: restart, start: "{{ hostvars[bramble_node].bramble_to_start }}" }
  run_once: true
  when: hostvars[bramble_node].bramble_found.units or hostvars[bramble_node].bramble_to_start | length > 0
  loop: "{{ bramble_nodes }}"
  loop_control:
    loop_var: bramble_node
