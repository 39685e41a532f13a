---
# Makes reboot.yml available as bramble.cluster.reboot.
- name: Run reboot.yml
  ansible.builtin.import_playbook: ../reboot.yml
