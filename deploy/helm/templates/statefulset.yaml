{{- $isCluster := gt (int .Values.replicas) 1 }}
{{- $stopWait := ternary (int .Values.stopWaitSeconds) 0 $isCluster }}

{{- /* The bound keeps a long pause from prolonging an outage of all pods. */}}
{{- $pause := ternary (int .Values.minReadySeconds) 0 $isCluster }}
{{- $readinessDelay := min $pause 60 }}
{{- if and (gt $pause $readinessDelay) (semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version) }}
  {{- fail (printf "Kubernetes before 1.34 ignores a longer pause: set minReadySeconds to at most %d" $readinessDelay) }}
{{- end }}

{{- $claims := dict "data" .Values.data }}
{{- range until (int .Values.volumes.count) }}
  {{- $_ := set $claims (print "volume" (add1 .)) $.Values.volumes }}
{{- end }}

{{- $secrets := dict "secret" (dict "name" (include "cairn.secretName" .) "key" "secret") }}
{{- with .Values.s3.existingSecret }}
  {{- $_ := set $secrets "access-key" (dict "name" . "key" $.Values.s3.accessKeyKey) }}
  {{- $_ := set $secrets "secret-key" (dict "name" . "key" $.Values.s3.secretKeyKey) }}
{{- end }}

{{- /* The declarations are annotations. A ConfigMap would also change for old pods, which lack the new Secrets. */}}
{{- $files := deepCopy .Values.declarationFiles }}
{{- with .Values.declarations }}
  {{- $_ := set $files "store.toml" (include "cairn.toml" (dict "table" . "path" list "secrets" $secrets "files" $files)) }}
{{- end }}
{{- with .Values.remotes }}
  {{- $_ := set $files "remotes.toml" (include "cairn.remotes" (dict "remotes" . "secrets" $secrets)) }}
{{- end }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- /* A running pod reads its peers, and so joins a new set, only when it restarts. */}}
{{- $layout := printf "%sx%s" (include "cairn.sets" .) (include "cairn.setSize" .) }}
{{- if and $isCluster (ne $layout "1x5") }}
  {{- $_ := set $annotations "cairn/sets" $layout }}
{{- end }}
{{- range $file, $contents := $files }}
  {{- $_ := set $annotations (print "apply.cairn/" $file) (kindIs "string" $contents | ternary $contents (toJson $contents)) }}
{{- end }}

{{- $environment := include "cairn.environment" . | fromYamlArray }}
{{- range $extra := .Values.extraEnv }}
  {{- range $environment }}
    {{- if eq .name $extra.name }}
      {{- fail (printf "extraEnv has %s, which is already set" .name) }}
    {{- end }}
  {{- end }}
  {{- $environment = append $environment $extra }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
  annotations:
    cairn/secret: {{ include "cairn.secretName" . | quote }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ include "cairn.name" . }}-pods
  # No pod of a cluster becomes ready alone.
  podManagementPolicy: Parallel
  {{- if $isCluster }}
  minReadySeconds: {{ $pause }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "cairn.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "cairn.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # A Service named cairn would add variables that begin with CAIRN_.
      enableServiceLinks: false
      # The period covers the hook and the shutdown.
      terminationGracePeriodSeconds: {{ add $stopWait 60 }}
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
        # The default would change the group of every chunk file at every start.
        fsGroupChangePolicy: OnRootMismatch
        {{- with and (not .Values.platformAssignsIds) .Values.podSecurityContext }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- $selector := dict "matchLabels" (include "cairn.selector" . | fromYaml) }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
        podAntiAffinity:
          {{- if eq .Values.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
      {{- range $field := list "imagePullSecrets" "nodeSelector" "priorityClassName" "tolerations" "topologySpreadConstraints" }}
      {{- with get $.Values $field }}
      {{- dict $field . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: cairn
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server]
          env: {{- toYaml $environment | nindent 12 }}
          ports:
            - {name: cluster, containerPort: 7800}
            - {name: s3, containerPort: 9000}
            - {name: console, containerPort: 9001}
            {{- if .Values.swift.enabled }}
            - {name: swift, containerPort: 8080}
            {{- end }}
          # A server answers only once it has loaded its metadata, and the first of a new cluster waits for its peers.
          startupProbe:
            httpGet: {path: /health/live, port: cluster}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 10800
          livenessProbe:
            httpGet: {path: /health/live, port: cluster}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          # An election fails this check on all pods at once, so the threshold outlasts one.
          readinessProbe:
            httpGet: {path: /health/ready, port: cluster}
            {{- with $readinessDelay }}
            # Drains ignore minReadySeconds, and so do the rolling updates of older Kubernetes releases.
            initialDelaySeconds: {{ . }}
            {{- end }}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 5
          {{- if $stopWait }}
          lifecycle:
            preStop:
              exec:
                command: [cairn, cluster, health, --may-stop, --wait, {{ $stopWait }}s]
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: files, mountPath: /run/cairn, readOnly: true}
            - {name: data, mountPath: /var/lib/cairn}
            {{- range $claim, $_ := omit $claims "data" }}
            - {name: {{ $claim }}, mountPath: /disks/{{ $claim }}}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: files
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- range $path, $secret := $secrets }}
              - secret:
                  name: {{ quote $secret.name }}
                  items: [{key: {{ quote $secret.key }}, path: {{ quote $path }}}]
              {{- end }}
              {{- range $file, $_ := $files }}
              - downwardAPI:
                  items:
                    - path: apply/{{ $file }}
                      fieldRef: {apiVersion: v1, fieldPath: "metadata.annotations['apply.cairn/{{ $file }}']"}
              {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- range $name, $claim := $claims }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $claim.size }}}
    {{- end }}
