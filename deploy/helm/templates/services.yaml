apiVersion: v1
kind: Service
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
    - {name: console, port: 9001, targetPort: console}
    {{- if .Values.swift.enabled }}
    - {name: swift, port: 8080, targetPort: swift}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "cairn.metadata" (list . "-pods") | nindent 2 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  # Pods must reach each other to become ready, and while they wait to stop.
  publishNotReadyAddresses: true
  selector:
    {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 7800, targetPort: cluster}
