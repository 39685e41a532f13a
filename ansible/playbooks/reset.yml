---
# Makes reset.yml available as bramble.cluster.reset.
- name: Run reset.yml
  ansible.builtin.import_playbook: ../reset.yml
