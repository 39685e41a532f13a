apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "bramble.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bramble.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "bramble.selector" . | nindent 6 }}
