---
# Without a receiver of its own, an alert that always fires would reach the owner's other receivers. The caller reloads
# Prometheus.

- name: Install the heartbeat's rule
  ansible.builtin.copy:
    src: heartbeat-rule.yml
    dest: "{{ monitoring_heartbeat_rule }}"
    owner: root
    group: root
    mode: "0644"
  register: monitoring_heartbeat_added
  when: monitoring_has_heartbeat

- name: Remove the heartbeat's rule
  ansible.builtin.file:
    path: "{{ monitoring_heartbeat_rule }}"
    state: absent
  register: monitoring_heartbeat_removed
  when: not monitoring_has_heartbeat
