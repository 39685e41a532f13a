---
# Makes test-alert.yml available as bramble.cluster.test_alert.
- name: Run test-alert.yml
  ansible.builtin.import_playbook: ../test-alert.yml
