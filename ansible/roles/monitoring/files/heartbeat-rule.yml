# Fires while Prometheus stores fresh scrapes, and alerts can be delivered. Alertmanager then calls the heartbeat URL, whose
# service reports when the calls stop. Owners route alertname=~"Bramble.*" to their phones, and the dashboards select by cluster,
# so this alert matches neither.
#
# While one receiver fails, BrambleNotificationsFailing goes to all of them, and so shows within two minutes whether any works.
groups:
  - name: bramble-heartbeat
    interval: 5s
    rules:
      - record: integration:bramble_notifications:accepted_total
        expr: >-
          alertmanager_notification_requests_total{job="bramble-alertmanager",integration=~"webhook|email"}
          - alertmanager_notification_requests_failed_total

      # ntfy and a webhook share their counters, so one of them may work while those show failures. This is the time of the last
      # success since the failures began. An alert repeats after 12 hours, so a receiver that still works renews it.
      - record: bramble_notifications:partly_accepted:timestamp_seconds
        expr: >-
          (time() * group(increase(integration:bramble_notifications:accepted_total{integration="webhook"}[1m]) > 0)
           or max(bramble_notifications:partly_accepted:timestamp_seconds))
          and on () cluster:bramble_notifications:failing{kind="ntfy or webhook"}

      - alert: MonitoringHeartbeat
        expr: >-
          count(time() - timestamp(up{job="bramble"}) < 90)
          unless on () (
            (cluster:bramble_notifications:failing{kind=~"ntfy or webhook|email"} and cluster:bramble_notifications:failing offset 2m)
            unless on () (
              integration:bramble_notifications:accepted_total > 0 and increase(alertmanager_notification_requests_failed_total[2m]) == 0
              or time() - bramble_notifications:partly_accepted:timestamp_seconds < 12.25 * 3600))
        annotations:
          summary: Prometheus is scraping bramble's agents
