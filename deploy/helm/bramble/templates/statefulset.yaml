{{- $name := include "bramble.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $scheme := include "bramble.gatewayScheme" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- $confirmed := int .Values.scaleDownTo }}
{{- if and $confirmed (gt $replicas $confirmed) }}
{{- fail (printf "Cannot run %d replicas with scaleDownTo=%d, which would confirm a later reduction: set scaleDownTo=0" $replicas $confirmed) }}
{{- end }}
{{- if and (lt $replicas $running) (ne $replicas $confirmed) }}
{{- fail (printf "Cannot reduce replicas from %d to %d: the cluster could lose its majority. Run bramble members remove for each surplus pod, then set scaleDownTo=%d" $running $replicas $replicas) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "bramble.labels" . | nindent 4 }}
  annotations:
    # For the admission policy.
    bramble/scale-down-to: {{ quote $confirmed }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ $replicas }}
  # No pod is ready before the cluster has a leader, so all must start at once. Updates still replace one at a time.
  podManagementPolicy: Parallel
  # Without a partition, a deleted pod may return with its old settings, so a stuck update could not be repaired.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  selector:
    matchLabels: {{- include "bramble.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "bramble.labels" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: server
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "bramble.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "bramble.selector" . | fromYaml)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      initContainers:
        # Only the server gets the cluster key. The other containers get the key of their role.
        - name: keys
          {{- include "bramble.container" . | nindent 10 }}
          command: [tini, --, bramble-keys, derive]
          resources: {{- toYaml .Values.server.resources | nindent 12 }}
          volumeMounts:
            - { name: cluster-key, mountPath: /keys/cluster, readOnly: true }
            - { name: client-key, mountPath: /keys/client }
            - { name: gateway-key, mountPath: /keys/gateway }
            - { name: observer-key, mountPath: /keys/observer }
        {{- if .Values.restore }}
        - name: restore
          {{- include "bramble.container" . | nindent 10 }}
          command: [tini, --, bramble-restore, --wait]
          env:
            - { name: BRAMBLE_NODE, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: BRAMBLE_CLUSTER, value: {{ quote $name }} }
          resources: {{- toYaml .Values.server.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/bramble }
            - { name: tmp, mountPath: /tmp }
        {{- end }}
      containers:
        - name: server
          {{- include "bramble.container" . | nindent 10 }}
          args:
            - server
            - --cluster={{ $name }}
            - --listen=0.0.0.0:7700
            - --peers={{ include "bramble.eachPod" (list . "POD=HOST:7700") }}
            {{- if .Values.keys.acceptPrevious }}
            - --previous-key-file=/keys/cluster/previous.key
            {{- end }}
          env:
            - { name: BRAMBLE_NODE, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: BRAMBLE_KEY_FILE, value: /keys/cluster/cluster.key }
          ports:
            - { name: server, containerPort: 7700, protocol: UDP }
          # A server does not respond while it waits for its first peers or replays its WAL. A restart helps with neither.
          startupProbe:
            exec: { command: [bramble, ping, --key-file=/keys/client/client.key, --timeout=2s] }
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 17280
          # The derived key stays the same while the pod runs. The Secret changes during a key rotation.
          livenessProbe:
            exec: { command: [bramble, ping, --key-file=/keys/client/client.key, --timeout=10s] }
            periodSeconds: 30
            timeoutSeconds: 20
          resources: {{- toYaml .Values.server.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/bramble }
            - { name: cluster-key, mountPath: /keys/cluster, readOnly: true }
            - { name: client-key, mountPath: /keys/client, readOnly: true }
            - { name: tmp, mountPath: /tmp }
        - name: agent
          {{- include "bramble.container" . | nindent 10 }}
          args:
            - agent
            - --listen=0.0.0.0:7710
            - --agents={{ include "bramble.eachPod" (list . "HOST:7710") }}
            - --gateway={{ $scheme }}://127.0.0.1:7780
            {{- range .Values.agent.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: BRAMBLE_NODE, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: BRAMBLE_KEY_FILE, value: /keys/observer/observer.key }
          ports:
            - { name: agent, containerPort: 7710 }
          # A rolling update continues once this pod's server is a voter that knows the leader and has caught up.
          readinessProbe:
            httpGet: { path: /readyz, port: agent }
            periodSeconds: 3
            timeoutSeconds: 3
            successThreshold: 2
          livenessProbe:
            httpGet: { path: /healthz, port: agent }
            periodSeconds: 30
            timeoutSeconds: 10
          resources: {{- toYaml .Values.agent.resources | nindent 12 }}
          volumeMounts:
            - { name: agent-data, mountPath: /var/lib/bramble }
            - { name: observer-key, mountPath: /keys/observer, readOnly: true }
        - name: gateway
          {{- include "bramble.container" . | nindent 10 }}
          args:
            - gateway
            - --listen=0.0.0.0:7780
            # The first address lets the gateway start before any name resolves.
            - --servers=127.0.0.1,{{ include "bramble.eachPod" (list . "HOST") }}
            - --tokens=/tokens/tokens.json
            {{- if eq $scheme "https" }}
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            {{- end }}
            {{- range .Values.gateway.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: BRAMBLE_KEY_FILE, value: /keys/gateway/gateway.key }
          ports:
            - { name: gateway, containerPort: 7780 }
          readinessProbe:
            httpGet: { path: /v1/ready, port: gateway, scheme: {{ upper $scheme }} }
            periodSeconds: 3
            timeoutSeconds: 3
          livenessProbe:
            httpGet: { path: /v1/status, port: gateway, scheme: {{ upper $scheme }} }
            periodSeconds: 30
            timeoutSeconds: 10
          # Keeps serving until the Service no longer routes to this pod.
          lifecycle:
            preStop:
              exec: { command: [sleep, "3"] }
          resources: {{- toYaml .Values.gateway.resources | nindent 12 }}
          volumeMounts:
            - { name: gateway-key, mountPath: /keys/gateway, readOnly: true }
            - { name: tokens, mountPath: /tokens, readOnly: true }
            {{- if eq $scheme "https" }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
      volumes:
        {{- if eq $scheme "https" }}
        - name: tls
          secret:
            secretName: {{ quote .Values.gateway.tls.existingSecret }}
            defaultMode: 288 # 0440
            items:
              - { key: tls.crt, path: tls.crt }
              - { key: tls.key, path: tls.key }
        {{- end }}
        - name: cluster-key
          secret:
            secretName: {{ include "bramble.secretName" . | quote }}
            defaultMode: 288 # 0440
            items:
              - { key: cluster.key, path: cluster.key }
              {{- if .Values.keys.acceptPrevious }}
              - { key: previous.key, path: previous.key }
              {{- end }}
        - name: tokens
          secret:
            secretName: {{ include "bramble.secretName" . | quote }}
            defaultMode: 288 # 0440
            items:
              - { key: tokens.json, path: tokens.json }
        - { name: client-key, emptyDir: { medium: Memory } }
        - { name: gateway-key, emptyDir: { medium: Memory } }
        - { name: observer-key, emptyDir: { medium: Memory } }
        - { name: agent-data, emptyDir: { medium: Memory } }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.persistence.size }} }
