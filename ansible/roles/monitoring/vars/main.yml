---
# Internal. look.yml sets the facts `monitoring_found` and `monitoring_state`.
monitoring_nodes: "{{ groups[bramble_group | default('bramble')] | default([]) }}"
monitoring_hosts: "{{ groups[monitoring_group] | default([]) }}"
monitoring_here: "{{ inventory_hostname in monitoring_hosts }}"
monitoring_other_prometheus: "{{ monitoring_prometheus_url | default('', true) | trim }}"
monitoring_other_grafana: "{{ monitoring_grafana_url | default('', true) | trim }}"
monitoring_receivers: "{{ monitoring_alerts | default({}, true) }}"
monitoring_has_heartbeat: "{{ 'heartbeat' in monitoring_receivers }}"
# The parts that this host needs.
monitoring_wanted: >-
  {{ ['exporter']
     + (['prometheus'] if monitoring_here and not monitoring_other_prometheus else [])
     + (['alertmanager'] if monitoring_here and monitoring_receivers else [])
     + (['grafana'] if monitoring_here and monitoring_grafana | bool and not monitoring_other_grafana else []) }}
monitoring_gossips: "{{ 'alertmanager' in monitoring_wanted and monitoring_hosts | length > 1 }}"
monitoring_host_addresses: "{{ monitoring_hosts | map('extract', hostvars, 'monitoring_address') | list }}"

# Holds a file for each part that says who installed it.
monitoring_marks: /var/lib/bramble-site
# Holds bramble's rules and targets in an owner's Prometheus.
monitoring_beside: /etc/prometheus/bramble
monitoring_heartbeat_rule: >-
  {{ monitoring_beside ~ '/heartbeat.yml' if monitoring_found.prometheus == 'owner' else '/etc/prometheus/rules/bramble-heartbeat.yml' }}
monitoring_dashboards: "{{ '/usr/local/share/bramble-dashboards' if monitoring_found.grafana == 'owner' else '/var/lib/grafana/dashboards' }}"
monitoring_editor: ["{{ ansible_playbook_python }}", "{{ role_path }}/files/prometheus_config.py", --folder, "{{ monitoring_beside }}"]

# Paths on the controller may be relative or start with ~, as in the role bramble.
monitoring_base: "{{ playbook_dir if (role_path ~ '/../../../agent/package.json') is file else inventory_dir }}"
monitoring_files_path: "{{ [monitoring_base, monitoring_files | expanduser] | path_join }}"
monitoring_password_file: "{{ [monitoring_base, monitoring_keys | trim | expanduser, 'grafana.password'] | path_join | realpath }}"
# Receives the files for a Prometheus or Grafana that Ansible does not manage.
monitoring_elsewhere: "{{ inventory_dir }}/monitoring"

# A version, or a pattern with a *.
monitoring_grafana_pin: >-
  {{ monitoring_grafana_version | default('latest', true) | string | trim | regex_replace('^v', '') | replace('latest', '*') }}
monitoring_grafana_is_ours: "{{ monitoring_found.grafana | default('none') in ['none', 'installed'] }}"
# By default, Grafana downloads and updates plugins when it starts, which wears the SD card and needs the internet. Its package
# includes all that the dashboards use. The same variables in /etc/default/grafana-server override these.
monitoring_grafana_offline:
  - GF_PLUGINS_PREINSTALL_DISABLED=true
  - GF_PLUGINS_PREINSTALL_AUTO_UPDATE=false
  - GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES=false
  - GF_ANALYTICS_CHECK_FOR_UPDATES=false
  - GF_ANALYTICS_REPORTING_ENABLED=false
monitoring_grafana_source: [/usr/share/keyrings/bramble-grafana.asc, /etc/apt/sources.list.d/bramble-grafana.list]

monitoring_names:
  exporter: prometheus-node-exporter
  prometheus: prometheus
  alertmanager: prometheus-alertmanager
  grafana: grafana
monitoring_installed: "{{ monitoring_found | dict2items | selectattr('value', 'eq', 'installed') | map(attribute='key') | list }}"
monitoring_inherited: "{{ monitoring_found | dict2items | selectattr('value', 'eq', 'inherited') | map(attribute='key') | list }}"
