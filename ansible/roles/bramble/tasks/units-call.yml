---
# Passes `bramble_request` to files/units/main.py on `bramble_node` (by default this node). `bramble_result` has its result.

- name: "Addresses, services and workers: {{ bramble_step_name | default(bramble_request.action) }}"
  ansible.builtin.command:
    argv: [python3, -I, "-"]
    # An entry may contain a password, which belongs neither in a command line nor in the journal.
    stdin: "{{ lookup('ansible.builtin.template', 'units.py.j2') }}"
  environment: "{{ {} if bramble_request.action == 'check' else bramble_client }}"
  register: bramble_units
  changed_when: bramble_units.rc == 0 and (bramble_units.stdout | default('{}', true) | from_json).changed | default([]) | length > 0
  check_mode: "{{ ansible_check_mode and bramble_request.action in ['restart', 'remove', 'turn', 'finish'] }}"
  vars:
    ansible_no_target_syslog: true
