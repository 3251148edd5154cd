{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- $metadata := include "cairn.metadata" (list . "") | fromYaml }}
  {{- mergeOverwrite $metadata (pick .Values.serviceMonitor "labels") | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "cairn.selector" . | nindent 6 }}
      app.kubernetes.io/component: pods
  endpoints:
    - port: cluster
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # The default, the pod's address, changes with every restart.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
