{{/*
Writes `table`, which is at `path` in the declarations, as TOML. Adds the Secrets that it names to `secrets`, by the path
of their file. Helm reads every number as a float: toToml would write 90 as 90.0, and toJson does not.
*/}}
{{- define "cairn.toml" -}}
{{- $tables := dict -}}
{{- $isFreeForm := has (last .path) (list (toJson "tags") (toJson "claims")) -}}
{{- range $key, $value := .table -}}
  {{- if not (kindIs "map" $value) -}}
    {{- if and (regexMatch "(^|_)file$" $key) $value (not $isFreeForm) (not (hasKey $.files $value)) -}}
      {{- fail (printf "declarations: %s is %q, but declarationFiles has no such file" $key $value) -}}
    {{- end -}}
    {{- printf "%s = %s\n" (toJson $key) (toJson $value) -}}
  {{- else if and (has $key (list "secret" "password")) $value.secretKeyRef -}}
    {{- $file := printf "declared/%s/%s" $value.secretKeyRef.name $value.secretKeyRef.key -}}
    {{- $_ := set $.secrets $file $value.secretKeyRef -}}
    {{- printf "%s = { file = \"/run/cairn/%s\" }\n" $key $file -}}
  {{- else -}}
    {{- $_ := set $tables $key $value -}}
  {{- end -}}
{{- end -}}
{{- range $key, $table := $tables -}}
  {{- $path := append $.path (toJson $key) -}}
  {{- printf "[%s]\n" (join "." $path) -}}
  {{- include "cairn.toml" (dict "table" $table "path" $path "secrets" $.secrets "files" $.files) -}}
{{- end -}}
{{- end -}}
