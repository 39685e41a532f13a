---
# Makes rotate-keys.yml available as bramble.cluster.rotate_keys.
- name: Run rotate-keys.yml
  ansible.builtin.import_playbook: ../rotate-keys.yml
