---
- name: Remove the unpacked package
  ansible.builtin.file:
    path: "{{ bramble_trial }}"
    state: absent
  check_mode: false
  changed_when: false

# A fact outlasts its playbook, and another one may follow in the same run.
- name: Use the installed program
  ansible.builtin.set_fact:
    bramble_program: bramble
