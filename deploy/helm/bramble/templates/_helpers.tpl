{{/* A pod's name is its server's name, which has at most 32 characters. */}}
{{- define "bramble.name" -}}
{{- $default := ternary .Release.Name (printf "%s-bramble" .Release.Name) (contains "bramble" .Release.Name) }}
{{- $name := .Values.fullnameOverride | default $default }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$" $name) }}
{{- fail (printf "Cannot name the servers after %q: set fullnameOverride to at most 30 characters of a-z, 0-9 and -, beginning with a letter" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "bramble.secretName" -}}
{{ .Values.keys.existingSecret | default (printf "%s-keys" (include "bramble.name" .)) }}
{{- end }}

{{/* After `helm upgrade --reuse-values`, the values that an earlier chart lacked are absent. */}}
{{- define "bramble.gatewayScheme" -}}
{{ if (.Values.gateway.tls).existingSecret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "bramble.selector" -}}
app.kubernetes.io/name: bramble
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "bramble.labels" -}}
{{ include "bramble.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Takes the root context and a pattern, and lists the pattern for each pod, with POD and HOST replaced. */}}
{{- define "bramble.eachPod" -}}
{{- $root := first . }}
{{- $name := include "bramble.name" $root }}
{{- $items := list }}
{{- range $index := until (int $root.Values.replicas) }}
{{- $pod := printf "%s-%d" $name $index }}
{{- $host := printf "%s.%s-headless.%s.svc.%s" $pod $name $root.Release.Namespace $root.Values.clusterDomain }}
{{- $items = append $items (last $ | replace "POD" $pod | replace "HOST" $host) }}
{{- end }}
{{- join "," $items }}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "bramble.pod" -}}
automountServiceAccountToken: false
# Variables such as BRAMBLE_GATEWAY_PORT would share the prefix of bramble's settings.
enableServiceLinks: false
terminationGracePeriodSeconds: 30
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* What all containers have in common. The image's entry point is the init process tini. */}}
{{- define "bramble.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
