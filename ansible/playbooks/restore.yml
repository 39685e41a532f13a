---
# Makes restore.yml available as bramble.cluster.restore.
- name: Run restore.yml
  ansible.builtin.import_playbook: ../restore.yml
