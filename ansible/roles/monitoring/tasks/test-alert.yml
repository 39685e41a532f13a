---
- name: Check that alerting is configured
  ansible.builtin.assert:
    that: monitoring_receivers is mapping and monitoring_receivers | length > 0 and monitoring_hosts | length > 0
    fail_msg: Set monitoring_alerts, add a host to the group monitoring, and run site.yml first. See docs/operations/alerting.md.
    quiet: true

- name: Send a test alert and explain a failure
  when: monitoring_here and not ansible_check_mode
  block:
    - name: Send a test alert and wait for its delivery
      ansible.builtin.command:
        argv: >-
          {{ ['python3', '-', monitoring_alertmanager_port | string, monitoring_cluster, inventory_hostname]
             + monitoring_receivers.keys() | reject('eq', 'ntfy_token')
             | map('replace', 'ntfy', 'webhook') | map('replace', 'heartbeat', 'discord') | list }}
        stdin: "{{ lookup('ansible.builtin.file', 'send_test_alert.py') }}"
      register: monitoring_test_alert
      changed_when: true
  rescue:
    - name: Read the end of Alertmanager's journal
      ansible.builtin.command:
        cmd: journalctl --unit prometheus-alertmanager --lines=3 --output=cat --no-pager
      register: monitoring_journal
      changed_when: false

    - name: Report the cause
      ansible.builtin.fail:
        msg: >-
          {{ [monitoring_test_alert.stderr | replace('discord', 'heartbeat'),
              'Check monitoring_alerts, and that this host can reach the receiver. Its journal:']
             + monitoring_journal.stdout_lines | map('regex_replace', '(https?://[^/ ]+)/[^ ]*', '\1/...') | list }}
