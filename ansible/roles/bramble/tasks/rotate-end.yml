---
- name: Print the instructions
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lines: "{{ bramble_step.stdout_lines | default(['Check mode changes no keys.'], true) }}"
  run_once: true
