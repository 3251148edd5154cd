{{/* Writes `remotes` as a settings file. Adds the Secrets that they name to `secrets`, by the path of their file. */}}
{{- define "cairn.remotes" -}}
{{- range $name, $remote := .remotes -}}
  {{- printf "[[s3.remote]]\nname = %s\n" (toJson $name) -}}
  {{- range $key, $value := $remote -}}
    {{- if kindIs "map" $value -}}
      {{- $file := printf "remotes/%s/%s" $name $key -}}
      {{- $_ := set $.secrets $file $value.secretKeyRef -}}
      {{- $value = print "/run/cairn/" $file -}}
    {{- end -}}
    {{- printf "%s = %s\n" $key (toJson $value) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
