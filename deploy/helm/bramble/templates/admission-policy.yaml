{{- /*
Under `helm template` and Argo CD, `lookup` finds nothing, not even an empty list. The chart then sees neither the
running replicas nor the stored key, so the API server has to protect them.
*/}}
{{- $isNeeded := eq .Values.admissionPolicy "always" }}
{{- if and (eq (.Values.admissionPolicy | default "auto") "auto") (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $isNeeded = not (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- end }}
{{- if $isNeeded }}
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
