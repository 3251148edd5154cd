{{- if gt (int .Values.replicas) 1 }}
{{- $peers := list }}
{{- $setSize := include "cairn.setSize" . | int }}
{{- range until (include "cairn.sets" . | mul $setSize | min .Values.replicas | int) }}
  {{- $peers = append $peers (printf "%s-%d%s" (include "cairn.name" $) . (include "cairn.addressSuffix" $)) }}
{{- end }}
{{- $sets := list }}
{{- range chunk $setSize $peers }}
  {{- $sets = append $sets (join "," .) }}
{{- end }}
# The list is outside the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "cairn.metadata" (list . "-peers") | nindent 2 }}
data:
  peers: {{ join "/" $sets | quote }}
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
