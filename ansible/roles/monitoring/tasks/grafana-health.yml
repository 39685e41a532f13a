---
# Fails if Grafana says that its datasource does not work, as when its package lacks the Prometheus plugin. The owner may
# have changed Grafana's password, port or protocol, so a Grafana that runs but cannot be queried is only a warning.

- name: Wait for Prometheus and Grafana to start
  ansible.builtin.uri:
    url: "http://127.0.0.1:{{ item.port | int }}{{ item.path }}"
    follow_redirects: none
    use_proxy: false
  register: monitoring_started
  until: monitoring_started.status | default(-1) not in [-1, 503]
  retries: 90
  delay: 2
  ignore_errors: true
  loop:
    - { part: prometheus, port: "{{ monitoring_prometheus_port }}", path: /-/ready }
    - { part: grafana, port: "{{ monitoring_grafana_port }}", path: /api/health }
  loop_control:
    label: "{{ item.part }}"
  when: item.part in monitoring_wanted and monitoring_found[item.part] != 'owner'

# A refused login is not retried, because Grafana blocks a user after five.
- name: Query the health of Grafana's datasource
  ansible.builtin.uri:
    url: "http://127.0.0.1:{{ monitoring_grafana_port | int }}/api/datasources/uid/bramble-prometheus/health"
    url_username: admin
    url_password: "{{ lookup('ansible.builtin.password', monitoring_password_file) }}"
    force_basic_auth: true
    follow_redirects: none
    use_proxy: false
  register: monitoring_datasource
  until: monitoring_datasource.status | default(-1) in [200, 401, 403]
  retries: 3
  delay: 2
  ignore_errors: true
  no_log: true
  when: monitoring_found.grafana != 'owner' and monitoring_started.results[1].status == 200 and monitoring_password_file is file

- name: Fail if the datasource does not work
  ansible.builtin.fail:
    msg: >-
      Grafana on {{ inventory_hostname }} cannot query Prometheus, so its dashboards are empty. The health check of its datasource
      returned {{ monitoring_datasource.status }}: {{ (monitoring_datasource.json | default({})).message | default(monitoring_datasource.msg) }}.
      See journalctl -u grafana-server -u prometheus there. If a plugin is missing, as in Grafana's package 13.2.0, set
      monitoring_grafana_version to a later version.
  when: monitoring_datasource.status | default(200) not in [200, 401, 403]

- name: Fail if Grafana does not run # noqa: command-instead-of-module
  ansible.builtin.command:
    cmd: systemctl status --no-pager grafana-server
  changed_when: false
  when: monitoring_found.grafana != 'owner' and monitoring_started.results[1].status != 200

- name: Warn that the datasource is unchecked
  ansible.builtin.include_tasks: warn.yml
  vars:
    monitoring_warning: >-
      Grafana's datasource on {{ inventory_hostname }} is unchecked, because
      {{ 'that Grafana is your own' if monitoring_found.grafana == 'owner'
         else 'Grafana does not serve HTTP on 127.0.0.1:' ~ monitoring_grafana_port if monitoring_started.results[1].status != 200
         else monitoring_password_file ~ ' lacks the password of its user admin' }}. Check that the Cluster dashboard shows data.
  when: monitoring_datasource.status | default(0) != 200
