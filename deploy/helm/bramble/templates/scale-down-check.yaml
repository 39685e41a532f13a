{{- /*
Argo CD renders every sync as an installation, in which `lookup` finds nothing, and runs pre-upgrade hooks before it.
This hook finds surplus pods in DNS, so it needs no key and no access to the API server. Helm itself never runs it.

Argo CD passes the cluster's kinds as capabilities. A plain `helm template` does not, and gets no Job, because kubectl
would not wait for it.
*/}}
{{- $replicas := int .Values.replicas }}
{{- $runsHooks := and .Release.IsInstall (.Capabilities.APIVersions.Has "batch/v1/Job") }}
{{- if and .Values.scaleDownCheck $runsHooks (ne $replicas (int .Values.scaleDownTo)) }}
{{- $name := include "bramble.name" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be updated, so other settings need another name.
  name: {{ $name }}-scale-check-{{ list .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bramble.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 86400
  template:
    # The pod lacks the chart's labels, which the Services select. A service mesh's sidecar would keep it from ending.
    metadata:
      labels: { sidecar.istio.io/inject: "false" }
      annotations: { linkerd.io/inject: disabled }
    spec:
      {{- include "bramble.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "bramble.container" . | nindent 10 }}
          command: [tini, --, sh, -c]
          # The schema allows at most 9 replicas.
          args:
            - |
              for index in {{ untilStep $replicas 9 1 | join " " }}; do
                pod={{ $name }}-$index
                getent ahostsv4 "$pod.{{ $name }}-headless.{{ .Release.Namespace }}.svc.{{ trimSuffix "." .Values.clusterDomain }}." >/dev/null || continue
                echo "Cannot reduce replicas to {{ $replicas }} while $pod runs: the cluster could lose its majority." \
                  "Run bramble members remove for each surplus pod, then set scaleDownTo={{ $replicas }}" >&2
                exit 1
              done
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{- toYaml .Values.agent.resources | nindent 12 }}
{{- end }}
