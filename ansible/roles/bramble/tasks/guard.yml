---
# Refuses, before anything changes, to stop a unit with unsaved files. Unless `bramble_stops_all` is false, the play would stop
# every unit of this node.

- name: Check that the node's units may stop
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request:
      action: check
      all: "{{ bramble_stops_all | default(true) | bool }}"
      declaration: "{{ bramble_declaration }}"
  when: bramble_found.unsaved | default(false)
