{{- /* Off by default, because these objects are cluster-wide and the rest of the chart needs only a namespace. */}}
{{- if .Values.admissionPolicy }}
{{- $name := include "bramble.name" . }}
{{- $policy := printf "%s.%s.bramble" $name .Release.Namespace }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{- include "bramble.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
        resourceNames: [{{ quote $name }}]
      {{- if not .Values.keys.existingSecret }}
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [secrets]
        resourceNames: [{{ include "bramble.secretName" . | quote }}]
      {{- end }}
  validations:
    - expression: >-
        request.kind.kind != 'StatefulSet' || dyn(object).spec.replicas >= dyn(oldObject).spec.replicas ||
        string(dyn(object).spec.replicas) == object.metadata.?annotations[?'bramble/scale-down-to'].orValue('0')
      message: >-
        Cannot reduce replicas: the cluster could lose its majority.
        Run bramble members remove for each surplus pod, then set scaleDownTo to the new number
    # A rotation swaps the two keys.
    - expression: >-
        request.kind.kind != 'Secret' ||
        dyn(oldObject).data.exists(name, dyn(oldObject).data[name] == dyn(object).data['cluster.key'])
      message: >-
        Cannot replace the cluster key: each rendering of the chart generates a new one.
        Create a Secret with the current keys, and set keys.existingSecret
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{- include "bramble.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
