---
- name: Remove the unpacked package
  ansible.builtin.file:
    path: "{{ bramble_trial }}"
    state: absent
  check_mode: false
  changed_when: false
