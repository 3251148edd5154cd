{{- if not .Values.clusterSecret.existingSecret }}
{{- /* An API server answers even for an empty list. */}}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "") }}
  {{- fail "without a connection to Kubernetes, as under `helm template` or Argo CD, every run would generate another cluster secret. Run `kubectl create secret generic NAME --from-literal secret=$(openssl rand -hex 32)`, and set clusterSecret.existingSecret=NAME" }}
{{- end }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "cairn.secretName" .) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "cairn.metadata" (list . "-secret") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
immutable: true
data:
  secret: {{ dig "data" "secret" (randBytes 32 | sha256sum | b64enc) $existing | quote }}
{{- end }}
