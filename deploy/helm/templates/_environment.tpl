{{/* The server's settings. Commands under `kubectl exec` and the preStop hook get them too. */}}
{{- define "cairn.environment" -}}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 -}}
{{- $volumes := list -}}
{{- range until (int .Values.volumes.count) -}}
  {{- $volumes = append $volumes (print "/disks/volume" (add1 .)) -}}
{{- end -}}
- name: POD_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
{{- if gt (int .Values.replicas) 1 }}
- name: CAIRN_PEERS
  valueFrom:
    configMapKeyRef: {name: {{ include "cairn.name" . }}-peers, key: peers}
{{- end }}
- {name: CAIRN_ADVERTISE, value: "$(POD_NAME){{ include "cairn.addressSuffix" . }}"}
- {name: CAIRN_LISTEN, value: "{{ $any }}:7800"}
- {name: CAIRN_S3_LISTEN, value: "{{ $any }}:9000"}
- {name: CAIRN_CONSOLE_LISTEN, value: "{{ $any }}:9001"}
- {name: CAIRN_SWIFT_LISTEN, value: "{{ ternary (print $any ":8080") "none" .Values.swift.enabled }}"}
- {name: CAIRN_DATA, value: /var/lib/cairn/data}
- {name: CAIRN_CREDENTIALS, value: /var/lib/cairn/data/credentials.toml}
- {name: CAIRN_VOLUMES, value: {{ join "," $volumes | quote }}}
# Keeps a cluster of release 0.5 closed to plaintext until `cairn cluster upgrade`.
- {name: CAIRN_CLUSTER_TLS, value: required}
- {name: CAIRN_SECRET_FILE, value: /run/cairn/secret}
# Mounted Secrets belong to root. Only in this directory does Cairn accept a secret that the group can read.
- {name: CREDENTIALS_DIRECTORY, value: /run/cairn}
{{- if .Values.s3.existingSecret }}
- {name: CAIRN_S3_ACCESS_KEY_FILE, value: /run/cairn/access-key}
- {name: CAIRN_S3_SECRET_KEY_FILE, value: /run/cairn/secret-key}
{{- end }}
{{- with .Values.s3.buckets }}
- {name: CAIRN_S3_BUCKETS, value: {{ join "," . | quote }}}
{{- end }}
{{- if .Values.declarations }}
- {name: CAIRN_APPLY, value: /run/cairn/apply/store.toml}
{{- end }}
{{- if .Values.remotes }}
- {name: CAIRN_CONFIG, value: /run/cairn/apply/remotes.toml}
{{- end }}
{{- if .Values.ingress.tlsSecret }}
{{- range $api, $variable := dict "s3" "CAIRN_S3_URL" "console" "CAIRN_CONSOLE_URL" "swift" "CAIRN_PUBLIC_URL" }}
{{- with get $.Values.ingress.hosts $api }}
- {name: {{ $variable }}, value: "https://{{ . }}"}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
