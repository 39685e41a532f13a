---
# meta/argument_specs.yml describes each variable.
monitoring_group: monitoring
monitoring_cluster: "{{ bramble_cluster | default('bramble') }}"
monitoring_agent_port: "{{ bramble_agent_port | default(7710) }}"
monitoring_keys: "{{ bramble_keys | default(inventory_dir ~ '/keys') }}"
monitoring_files: "{{ role_path }}/files"
monitoring_exporter_port: 9100

monitoring_prometheus_url: ""
monitoring_prometheus_port: 9090
monitoring_retention_size: 2GB

monitoring_alerts: {}
monitoring_alertmanager_port: 9093
monitoring_alertmanager_cluster_port: 9094

monitoring_grafana: true
monitoring_grafana_url: ""
monitoring_grafana_port: 3000
monitoring_grafana_version: 13.2.*
monitoring_grafana_packages: https://apt.grafana.com
