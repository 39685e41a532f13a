{{- $name := include "bramble.name" . }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ quote $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "bramble.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "bramble.selector" . | nindent 6 }}
      app.kubernetes.io/component: server
  endpoints:
    - port: agent
      interval: 5s
      scrapeTimeout: 4s
      honorLabels: true
      # The dashboards and alerts select targets by these three labels.
      relabelings:
        - { action: replace, targetLabel: job, replacement: bramble }
        - { action: replace, targetLabel: cluster, replacement: {{ quote $name }} }
        - { action: replace, targetLabel: node, sourceLabels: [__meta_kubernetes_pod_name] }
        # A pod's address changes at each start, which would begin new series.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- $rules := .Values.prometheusRule | default (dict "enabled" true) }}
{{- if $rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "bramble.labels" . | fromYaml) ($rules.labels | default dict) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  groups:
    {{- range $path, $_ := .Files.Glob "rules/*.yml" }}
    {{- ($.Files.Get $path | fromYaml).groups | toYaml | nindent 4 }}
    {{- end }}
{{- end }}
{{- end }}
{{- if .Values.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard-{{ base $path | trimSuffix ".json" }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "bramble.labels" $ | nindent 4 }}
    {{- range $label, $value := $.Values.dashboards.labels }}
    {{ $label }}: {{ quote $value }}
    {{- end }}
data:
  bramble-{{ base $path }}: {{ $.Files.Get $path | toJson }}
{{- end }}
{{- end }}
