---
# Passes `bramble_request` to files/units.py on `bramble_node` (by default this node), and stops the play at a problem.

- name: "Guard the addresses, services and workers: {{ bramble_request.action }}"
  ansible.builtin.command:
    argv: [python3, -I, "-"]
    # An entry may contain a password, which belongs neither in a command line nor in the journal.
    stdin: |
      {{ lookup('ansible.builtin.file', 'units.py') }}
      main("{{ bramble_defaults | combine(bramble_request) | to_json | b64encode }}")
  environment: "{{ bramble_client if bramble_request.action in ['record', 'restart'] else {} }}"
  register: bramble_units
  changed_when: bramble_units.rc == 0 and (bramble_units.stdout | from_json).changed | length > 0
  check_mode: "{{ ansible_check_mode and bramble_request.action not in ['check', 'record'] }}"
  vars:
    ansible_no_target_syslog: true
    bramble_defaults:
      node: "{{ hostvars[bramble_node | default(inventory_hostname)].bramble_id | string }}"
      patience: "{{ bramble_patience }}"
      force: "{{ bramble_only_warns }}"

- name: Report the adopted units that bramble no longer runs
  ansible.builtin.debug:
    msg: "{{ (bramble_units.stdout | from_json).notes }}"
  when: bramble_units is not skipped and (bramble_units.stdout | from_json).notes | length > 0

- name: Report the services that are at risk
  ansible.builtin.debug:
    msg: >-
      {{ [('WARNING for ' if bramble_only_warns else 'Stopped at ') ~ bramble_node | default(inventory_hostname) ~ ':']
         + (bramble_units.stdout | from_json).problems
         + ([] if bramble_only_warns else ['Fix the cause and run the playbook again, or accept it with -e bramble_force_restart=true.']) }}
  failed_when: not bramble_only_warns
  when: bramble_units is not skipped and (bramble_units.stdout | from_json).problems | length > 0
