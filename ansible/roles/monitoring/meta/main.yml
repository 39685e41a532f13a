---
galaxy_info:
  author: The bramble authors
  description: Prometheus, Alertmanager, node_exporter and Grafana with bramble's dashboards and alerts
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
