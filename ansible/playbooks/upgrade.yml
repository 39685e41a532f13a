---
# Makes upgrade.yml available as bramble.cluster.upgrade.
- name: Run upgrade.yml
  ansible.builtin.import_playbook: ../upgrade.yml
