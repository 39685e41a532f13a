{{- $name := include "bramble.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "bramble.labels" . | nindent 4 }}
    app.kubernetes.io/component: server
spec:
  clusterIP: None
  # A pod becomes ready only after its peers have found it by name.
  publishNotReadyAddresses: true
  selector: {{- include "bramble.selector" . | nindent 4 }}
  ipFamilies: [IPv4]
  ports:
    - { name: server, port: 7700, protocol: UDP }
    - { name: agent, port: 7710, protocol: TCP }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-gateway
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "bramble.labels" . | nindent 4 }}
    app.kubernetes.io/component: gateway
  {{- with .Values.gateway.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.gateway.service.type }}
  selector: {{- include "bramble.selector" . | nindent 4 }}
  ipFamilies: [IPv4]
  ports:
    - { name: {{ include "bramble.gatewayScheme" . }}, port: {{ .Values.gateway.service.port }}, targetPort: gateway, protocol: TCP }
