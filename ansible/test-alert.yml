---
# Sends a test alert from each monitoring host, and fails unless every receiver in monitoring_alerts accepts it.
#
#   ansible-playbook test-alert.yml

- name: Send a test alert
  hosts: bramble:monitoring
  become: true
  gather_facts: false
  # One at a time, so that each Alertmanager delivers its own alert.
  serial: 1
  tasks:
    - name: Send the alert and wait for its delivery
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: test-alert
