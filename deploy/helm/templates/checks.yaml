{{- /* Refuses what the schema cannot see or cannot explain. Creates no object. */ -}}
{{- $name := include "cairn.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $manual := "in the manual's page install/kubernetes.md" -}}

{{- if not .Values.image.repository -}}
  {{- fail "image.repository is empty: build deploy/Containerfile, push the image, and name it here" -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) -}}
  {{- fail (printf "%q cannot be the name of a Service: set fullnameOverride" $name) -}}
{{- end -}}
{{- if eq $replicas 2 -}}
  {{- fail "replicas is 2, but two servers lose their majority when either stops: use 1, or 3 and more" -}}
{{- end -}}
{{- $sets := include "cairn.sets" . | int -}}
{{- $setSize := include "cairn.setSize" . | int -}}
{{- if and (gt $sets 1) (lt $replicas (mul $sets $setSize)) -}}
  {{- fail (printf "%d metadata sets of %d pods need %d replicas, not %d" $sets $setSize (mul $sets $setSize) $replicas) -}}
{{- end -}}
{{- if and .Values.ingress.hosts.swift (not .Values.swift.enabled) -}}
  {{- fail "ingress.hosts.swift needs swift.enabled" -}}
{{- end -}}
{{- $hosts := values .Values.ingress.hosts | compact -}}
{{- if ne (len $hosts) (len (uniq $hosts)) -}}
  {{- fail "ingress.hosts has one name twice: each API needs its own host" -}}
{{- end -}}
{{- range $label, $_ := include "cairn.selector" . | fromYaml -}}
  {{- if hasKey $.Values.podLabels $label -}}
    {{- fail (printf "podLabels has %s, which the chart sets" $label) -}}
  {{- end -}}
{{- end -}}
{{- if hasKey .Values.declarationFiles "store.toml" -}}
  {{- fail "declarationFiles has store.toml, which the chart writes from `declarations`" -}}
{{- end -}}

{{- /* The remaining checks see nothing under `helm template`. Claims outlive a release, and tell its size. */ -}}
{{- $before := 0 -}}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
  {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name -}}
    {{- $before = splitList "-" .metadata.name | last | add1 | max $before | int -}}
  {{- else if regexMatch (printf "^volume%d-%s-[0-9]+$" (add1 $.Values.volumes.count) $name) .metadata.name -}}
    {{- fail (printf "volumes.count would leave out the claim %s and its chunks" .metadata.name) -}}
  {{- end -}}
{{- end -}}

{{- $secret := include "cairn.secretName" . -}}
{{- $contents := dig "data" "secret" "" (lookup "v1" "Secret" .Release.Namespace $secret) -}}
{{- if and $before (not $contents) (not .Values.clusterSecret.existingSecret) -}}
  {{- fail (printf "the claims of %s exist, but the Secret %s does not. A new cluster secret could not decrypt their keys: set clusterSecret.existingSecret to the old one, or delete the claims" $name $secret) -}}
{{- end -}}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $before = int .spec.replicas | default $before -}}
  {{- $mounted := dig "metadata" "annotations" "cairn/secret" $secret . -}}
  {{- $inUse := dig "data" "secret" $contents (lookup "v1" "Secret" $.Release.Namespace $mounted) -}}
  {{- if ne (b64dec $inUse | trim) (b64dec $contents | trim) -}}
    {{- fail (printf "the Secret %s is not a copy of the cluster secret in %s. See \"The cluster secret\" %s" $secret $mounted $manual) -}}
  {{- end -}}
{{- end -}}

{{- $peers := dig "data" "peers" "" (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-peers")) -}}
{{- range $set, $addresses := splitList "/" $peers | compact -}}
  {{- range splitList "," $addresses -}}
    {{- $pod := splitList "." . | first -}}
    {{- $ordinal := splitList "-" $pod | last | int -}}
    {{- $keepsSet := and (lt $set $sets) (eq (div $ordinal $setSize) $set) -}}
    {{- if and (lt $ordinal $replicas) (not $keepsSet) -}}
      {{- fail (printf "metadata.sets and metadata.setSize would take %s out of set %d, but a pod cannot change its set. See \"Add replica sets\" %s" $pod $set $manual) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- $change := printf "%d-to-%d" $before $replicas -}}
{{- if and (gt $before 1) (eq $replicas 1) -}}
  {{- fail (printf "replicas is 1, but %s is a cluster of %d, which cannot become a single server" $name $before) -}}
{{- else if ne .Values.confirmScaling $change -}}
  {{- if lt $replicas $before -}}
    {{- fail (printf "replicas would fall from %d to %d, which can make objects unreadable. Follow \"Scale down\" %s, then set confirmScaling=%s" $before $replicas $manual $change) -}}
  {{- else if and (eq $before 1) (gt $replicas 1) -}}
    {{- fail (printf "the objects of a single server may not survive the loss of a pod until you set a redundancy goal. Follow \"Grow a single server\" %s, then set confirmScaling=%s" $manual $change) -}}
  {{- end -}}
{{- end -}}
