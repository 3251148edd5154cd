{{/* A StatefulSet with a longer name cannot label its pods. */}}
{{- define "cairn.name" -}}
{{- $name := contains "cairn" .Release.Name | ternary .Release.Name (print .Release.Name "-cairn") -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "cairn.secretName" -}}
{{- .Values.clusterSecret.existingSecret | default (print (include "cairn.name" .) "-secret") -}}
{{- end -}}

{{/* What follows a pod's name in its address. */}}
{{- define "cairn.addressSuffix" -}}
.{{ include "cairn.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:7800
{{- end -}}

{{/* The defaults are repeated for `helm upgrade --reuse-values` from a chart without these values. */}}
{{- define "cairn.sets" -}}
{{- (.Values.metadata).sets | default 1 -}}
{{- end -}}

{{- define "cairn.setSize" -}}
{{- (.Values.metadata).setSize | default 5 -}}
{{- end -}}

{{- define "cairn.selector" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ include "cairn.name" . | quote }}
{{- end -}}

{{- define "cairn.labels" -}}
{{ include "cairn.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The start of an object's metadata. Takes the context and the suffix of the name. */}}
{{- define "cairn.metadata" -}}
name: {{ print (include "cairn.name" (first .)) (last .) | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "cairn.labels" (first .) | nindent 2 }}
{{- end -}}
