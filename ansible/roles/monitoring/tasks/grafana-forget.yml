---
- name: Remove the datasource and the dashboards
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop:
    - /etc/grafana/provisioning/datasources/bramble.yaml
    - /etc/grafana/provisioning/dashboards/bramble.yaml
    - /usr/local/share/bramble-dashboards
    - /var/lib/grafana/dashboards/bramble
    - /etc/systemd/system/grafana-server.service.d/bramble.conf
    - /etc/default/bramble-grafana
  notify: Restart Grafana
  when: monitoring_state.has_grafana_service

- name: Migrate Grafana's variables
  ansible.builtin.include_role:
    name: base
    tasks_from: migrate
  vars:
    base_migration: grafana_variables
