# Fires while Prometheus stores fresh scrapes. Alertmanager then calls the heartbeat URL, whose service reports when the calls stop.
# Owners route alertname=~"Bramble.*" to their phones, and the dashboards select by cluster, so this alert matches neither.
groups:
  - name: bramble-heartbeat
    interval: 5s
    rules:
      - alert: MonitoringHeartbeat
        expr: count(time() - timestamp(up{job="bramble"}) < 90)
        annotations:
          summary: Prometheus is scraping bramble's agents
