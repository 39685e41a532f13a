---
# Makes faults.yml available as bramble.cluster.faults.
- name: Run faults.yml
  ansible.builtin.import_playbook: ../faults.yml
