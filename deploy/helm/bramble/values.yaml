# The number of servers. Each pod has a server, its agent and a gateway. With fewer than 3, each update is an outage.
replicas: 3
# To reduce `replicas`, first run `bramble members remove` for each surplus pod, then also set this to the new number.
scaleDownTo: 0
# Under Argo CD, where the chart cannot see the running replicas, a Job checks for an unconfirmed reduction before each sync.
scaleDownCheck: true
# Makes the API server refuse an unconfirmed reduction and a regenerated key, whichever tool applies the chart.
# The ValidatingAdmissionPolicy needs Kubernetes 1.30 and the right to create cluster-wide objects.
admissionPolicy: false

# Makes the first pod wait for a backup if its volume is empty.
restore: false

# The name of the StatefulSet, at most 30 characters. By default it follows from the release's name.
fullnameOverride: ""
clusterDomain: cluster.local

image:
  # Without a tag.
  repository: localhost/bramble
  # By default, the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  # Such as [{ name: my-registry }].
  pullSecrets: []

keys:
  # A Secret with cluster.key and tokens.json. By default the chart generates one, and keeps it across upgrades.
  # Tools that only render the chart, such as Argo CD, need this: they would generate a new key each time.
  existingSecret: ""
  # For key rotation: the servers also accept the Secret's previous.key.
  acceptPrevious: false

# Kubernetes refuses to change these after the installation.
persistence:
  size: 2Gi
  # By default, the cluster's default class.
  storageClass: ""

# "required" gives each server a node of its own. With "preferred", servers may share a node and fail together.
antiAffinity: required
# Labels and annotations are strings: quote true and 1, or use --set-string.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

server:
  resources:
    requests: { cpu: 100m, memory: 128Mi }

agent:
  extraArgs: []
  resources:
    requests: { cpu: 25m, memory: 64Mi }

gateway:
  extraArgs: []
  resources:
    requests: { cpu: 25m, memory: 64Mi }
  tls:
    # A Secret with tls.crt and tls.key, such as one from cert-manager. With it, the gateways serve only HTTPS.
    existingSecret: ""
  service:
    type: ClusterIP
    port: 7780
    annotations: {}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}

# The alert rules, which are installed together with the ServiceMonitor.
prometheusRule:
  # The rules cover all clusters, so one release per Prometheus is enough.
  enabled: true
  # In addition to the ServiceMonitor's labels.
  labels: {}

# ConfigMaps for Grafana's dashboard sidecar.
dashboards:
  enabled: false
  labels:
    grafana_dashboard: "1"
