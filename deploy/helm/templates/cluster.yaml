{{- if gt (int .Values.replicas) 1 }}
{{- $peers := list }}
{{- range until (min .Values.replicas 5 | int) }}
  {{- $peers = append $peers (printf "%s-%d%s" (include "cairn.name" $) . (include "cairn.addressSuffix" $)) }}
{{- end }}
# The list is outside the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "cairn.metadata" (list . "-peers") | nindent 2 }}
data:
  peers: {{ join "," $peers | quote }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
spec:
  # Two pods that ask at the same time would both be told that they may stop.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "cairn.selector" . | nindent 6 }}
{{- end }}
