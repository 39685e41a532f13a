---
argument_specs:
  main:
    short_description: node_exporter on every node, and Prometheus, Alertmanager and Grafana on the monitoring hosts
    options:
      monitoring_group:
        description: The inventory group of the monitoring hosts, for use in your own playbook. bramble's playbooks need the group `monitoring`.
        type: str
      monitoring_cluster:
        description: The value of the `cluster` label. By default, bramble_cluster.
        type: str
      monitoring_agent_port:
        description: The agents' TCP port. By default, bramble_agent_port.
        type: int
      monitoring_keys:
        description: The controller's folder for grafana.password. By default, bramble_keys.
        type: path
      monitoring_files:
        description: The controller's folder with the dashboards, alert rules and provisioning files. By default, the role's own.
        type: path
      monitoring_exporter_port:
        description: node_exporter's TCP port. It may differ between nodes.
        type: int
      monitoring_prometheus_url:
        description: >-
          The URL of a Prometheus that Ansible does not manage. None is installed, and `monitoring/` next to the inventory receives the
          files for it.
        type: str
      monitoring_prometheus_port:
        description: Prometheus's TCP port.
        type: int
      monitoring_retention_size:
        description: The maximum size of Prometheus's database. It does not apply to a Prometheus that was there before.
        type: str
      monitoring_alerts:
        description: >-
          Where Alertmanager sends alerts: a dictionary with any of `ntfy` (a topic's URL) and `ntfy_token`, `webhook` (a URL),
          `email` (`to`, `smarthost`, and optionally `from`, `username`, `password` and `require_tls`), and `heartbeat` (a URL that is
          called every minute while the monitoring works). Empty installs no Alertmanager.
        type: raw
      monitoring_alertmanager_port:
        description: Alertmanager's TCP port. It listens on 127.0.0.1 only.
        type: int
      monitoring_alertmanager_cluster_port:
        description: The TCP and UDP port on which several Alertmanagers deduplicate their notifications. It listens on all addresses.
        type: int
      monitoring_grafana:
        description: Install Grafana, or add the dashboards to the one that the host already has.
        type: bool
      monitoring_grafana_url:
        description: >-
          The URL of a Grafana that Ansible does not manage. None is installed, and `monitoring/` next to the inventory receives the
          files for it.
        type: str
      monitoring_grafana_port:
        description: Grafana's TCP port.
        type: int
      monitoring_grafana_version:
        description: >-
          The version of Grafana to install or upgrade to. With a `*` at its end, or as `latest`, each run installs the newest release
          that matches. If Grafana is installed, an unreachable repository only causes a warning. The role never downgrades Grafana,
          and never upgrades one that it did not install.
        type: str
      monitoring_grafana_packages:
        description: The URL of Grafana's apt repository.
        type: str
