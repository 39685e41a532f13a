---
# `monitoring_migration` is a result of datasource.py. Grafana finds datasources by name, and refuses to start with two
# default datasources or with two of the same uid.

- name: Write the datasource and the dashboard provider
  ansible.builtin.copy:
    content: |
      {% if item == 'dashboards' %}
      {{ monitoring_template | replace('$BRAMBLE_DASHBOARDS', monitoring_dashboards) }}
      {% else %}
      {{ monitoring_template
         | replace('$BRAMBLE_PROMETHEUS_URL', monitoring_other_prometheus or 'http://localhost:' ~ monitoring_prometheus_port | int)
         | regex_replace('isDefault: .*', 'isDefault: ' ~ (monitoring_found.grafana != 'owner') | lower)
         | regex_replace('- name: .*', '- name: ' ~ ('Prometheus' if monitoring_migration == 'keep' else 'bramble')) }}
      {% if monitoring_migration != 'keep' %}

      # Grafana deletes the datasource when this file is removed.
      prune: true
      {% endif %}
      {% if monitoring_migration == 'rename' %}
      deleteDatasources: [{ name: Prometheus, orgId: 1 }]
      {% endif %}
      {% endif %}
    dest: "/etc/grafana/provisioning/{{ item }}/bramble.yaml"
    owner: root
    group: root
    mode: "0644"
  loop: [datasources, dashboards]
  vars:
    monitoring_template: "{{ lookup('ansible.builtin.file', monitoring_files_path ~ '/grafana/provisioning/' ~ item ~ '/bramble.yaml') }}"
  notify: Restart Grafana
