---
# Refuses, before anything changes, to stop a unit with unsaved files, or to install a release `bramble_target` that cannot
# run one of the node's units. Unless `bramble_stops_all` is false, the play would stop every unit of this node.
# A rollback, which names its `bramble_target_file`, also refuses during a stop or a rescue.

- name: Check that the node's units may stop
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request:
      action: check
      all: "{{ bramble_stops_all | default(true) | bool }}"
      version: "{{ bramble_target | default('') | string }}"
      package: "{{ bramble_cache ~ '/' ~ bramble_target_file if bramble_target_file is defined else '' }}"
      is_rollback: "{{ bramble_target_file is defined }}"
      declaration: "{{ bramble_declaration }}"
  when: bramble_found.unsaved | default(false) or (bramble_target is defined and bramble_found.units | default(false))
