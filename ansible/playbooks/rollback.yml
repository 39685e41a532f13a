---
# Makes rollback.yml available as bramble.cluster.rollback.
- name: Run rollback.yml
  ansible.builtin.import_playbook: ../rollback.yml
