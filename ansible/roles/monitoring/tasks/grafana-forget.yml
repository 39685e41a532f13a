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

- name: Remove an earlier release's environment variables
  ansible.builtin.lineinfile:
    path: /etc/default/grafana-server
    regexp: ^BRAMBLE_(PROMETHEUS_URL|DASHBOARDS)=
    state: absent
