---
# Runs `bramble_turn` on its node. A failure only skips the later turns, because the other nodes must still undo theirs.

- name: Take the turn
  ansible.builtin.import_tasks: units-call.yml
  vars:
    bramble_step_name: "{{ bramble_turn.unit | default('outdated units') }} on {{ bramble_turn.host }}"
    bramble_request:
      action: "{{ bramble_turn.action }}"
      turn: "{{ bramble_turn }}"
      declaration: "{{ bramble_declaration }}"
      is_new: "{{ bramble_is_new }}"
  when: inventory_hostname == bramble_turn.host and bramble_failed_turn | length == 0

- name: Record that the turn has failed
  ansible.builtin.set_fact:
    bramble_failed_turn: "{{ bramble_turn | combine(bramble_turn_result) }}"
  vars:
    bramble_turn_result: "{{ hostvars[bramble_turn.host].bramble_units.stdout | from_json }}"
  when: bramble_failed_turn | length == 0 and bramble_turn_result.must_stop
  run_once: true

- name: Report on the turn
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lines: "{{ bramble_result.messages | default([]) }}"
  when: bramble_failed_turn | length == 0 and bramble_lines | length > 0
