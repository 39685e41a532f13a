# Grafana's Prometheus datasource. BRAMBLE_PROMETHEUS_URL is set in Grafana's environment: /etc/default/grafana-server.
apiVersion: 1

datasources:
  - name: bramble
    uid: bramble-prometheus
    type: prometheus
    access: proxy
    url: $BRAMBLE_PROMETHEUS_URL
    # Grafana does not start with two default datasources.
    isDefault: false
    editable: false
    jsonData:
      # Prometheus' scrape_interval: Grafana computes $__rate_interval from it.
      timeInterval: 5s
      httpMethod: POST
