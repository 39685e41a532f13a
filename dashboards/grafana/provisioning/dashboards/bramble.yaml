# Where Grafana finds the dashboards. BRAMBLE_DASHBOARDS is set in Grafana's environment: /etc/default/grafana-server.
apiVersion: 1

providers:
  - name: bramble
    type: file
    # The files are authoritative, so changes in the UI cannot be saved.
    allowUiUpdates: false
    disableDeletion: false
    updateIntervalSeconds: 30
    options:
      path: $BRAMBLE_DASHBOARDS
      # The `bramble` directory becomes a Grafana folder.
      foldersFromFilesStructure: true
