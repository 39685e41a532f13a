# Prometheus for one or more bramble clusters. Install it in /etc/prometheus, with rules/ and targets/ beside it.
#
# Targets are listed in targets/ and nowhere else; Prometheus reloads them automatically. Each entry needs the labels `cluster`
# and `node`, the same as the server's --cluster and --node, so that the series of both jobs can be joined:
#   targets/agents-*.yml   the agents (bramble agent --listen), port 7710
#   targets/nodes-*.yml    node_exporter, port 9100

global:
  scrape_interval: 5s
  scrape_timeout: 4s
  evaluation_interval: 5s

rule_files:
  - rules/*.yml

scrape_configs:
  - job_name: bramble
    # The dashboards' rates need this interval, so each job sets it, in case it is merged into another configuration.
    scrape_interval: 5s
    scrape_timeout: 4s
    # The agent's own `cluster` and `node` are the same as the target's.
    honor_labels: true
    file_sd_configs:
      - files: [targets/agents-*.yml]
        refresh_interval: 1m

  # If your configuration already has a job of this name, call this one bramble-nodes.
  - job_name: node
    scrape_interval: 5s
    scrape_timeout: 4s
    file_sd_configs:
      - files: [targets/nodes-*.yml]
        refresh_interval: 1m
