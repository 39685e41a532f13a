{{- if not .Values.keys.existingSecret }}
{{- $name := include "bramble.secretName" . }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- $key := printf "bramble-key 1 cluster %s\n" (randBytes 32 | sha256sum) }}
{{- $tokens := dict "admin" (dict "token" (randAlphaNum 32) "may" (list "read" "write" "administer")) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bramble.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, so the keys do too.
    helm.sh/resource-policy: keep
data:
  cluster.key: {{ get $stored "cluster.key" | default (b64enc $key) }}
  tokens.json: {{ get $stored "tokens.json" | default (toJson $tokens | b64enc) }}
{{- end }}
