---
- name: Remove bramble's lines from the configuration
  ansible.builtin.include_tasks: prometheus-edit.yml
  vars:
    monitoring_removes: true
  when: monitoring_state.has_prometheus_config

- name: Write the configuration
  ansible.builtin.copy: # noqa: risky-file-permissions
    content: "{{ monitoring_edited.stdout }}"
    dest: /etc/prometheus/prometheus.yml
    follow: true
  when: monitoring_state.has_prometheus_config
  notify: Reload Prometheus

- name: Remove bramble's rules and targets
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: >-
    {{ [monitoring_beside] + ([] if monitoring_found.prometheus == 'owner' else ['/etc/prometheus/rules/bramble.yml', monitoring_heartbeat_rule,
       '/etc/prometheus/targets/agents-' ~ monitoring_cluster ~ '.yml', '/etc/prometheus/targets/nodes-' ~ monitoring_cluster ~ '.yml']) }}
  notify: Reload Prometheus
