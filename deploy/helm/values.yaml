# The manual's page install/kubernetes.md explains these values.

image:
  # Required: where you pushed the image of deploy/Containerfile.
  repository: ""
  # Default: the chart's appVersion. A digest may follow, as in 0.6.0@sha256:...
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# 1 for a single server, or 3 and more for a cluster. The first five pods hold the metadata.
replicas: 1
# Allows one change of `replicas` that needs manual steps, such as "5-to-3".
confirmScaling: ""
# For metadata that outgrows one pod: the first sets x setSize pods share it. setSize is 3 or 5.
metadata:
  sets: 1
  setSize: 5

# Each pod's claim for the metadata. An empty storageClass means the default class.
data:
  size: 10Gi
  storageClass: ""
# Each pod's claims for chunks. Their number selects the default storage policy.
volumes:
  count: 1
  size: 50Gi
  storageClass: ""

clusterSecret:
  # A Secret whose key `secret` has 64 hexadecimal digits. If empty, `helm install` generates one.
  existingSecret: ""

s3:
  # A Secret with an access key for the account `default`. If empty, the chart creates no key.
  existingSecret: ""
  # The names of the two entries in that Secret.
  accessKeyKey: AWS_ACCESS_KEY_ID
  secretKeyKey: AWS_SECRET_ACCESS_KEY
  # Buckets of that account, such as [uploads, "assets:public"].
  buckets: []

# The file of `cairn apply`, as YAML. A secret is {secretKeyRef: {name: SECRET, key: KEY}}.
declarations: {}
# The files that fields such as `policy_file` name: text, or YAML that becomes JSON.
declarationFiles: {}

# The targets of replication by name, with the fields of [[s3.remote]]. `key_file` and `ca_file` are secrets.
remotes: {}

swift:
  enabled: false

# The Service for S3 (9000), the console (9001) and Swift (8080).
service:
  type: ClusterIP
  annotations: {}

# Each API that has a host gets a rule.
ingress:
  className: ""
  annotations: {}
  hosts:
    s3: ""
    console: ""
    swift: ""
  # A Secret with a certificate for all these hosts.
  tlsSecret: ""

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The longest time that a cluster's pod waits until it may stop. The pod then stops regardless. 0 turns the wait off.
stopWaitSeconds: 900
# The least pause between two pods of a rolling update, in which DNS caches drop the old address. Up to 60 seconds of it
# also delay the readiness of a cluster's pod. More than 60 needs Kubernetes 1.34.
minReadySeconds: 30

# Cairn counts each pod as a host that fails alone. `required` keeps that true; `preferred` lets pods share a node.
spread: required
nodeAffinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

# Transfers use up to a third of the memory limit.
resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 4Gi

# Any ids work.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
# Leaves podSecurityContext out, as OpenShift requires.
platformAssignsIds: false

podAnnotations: {}
podLabels: {}
# Further settings, such as [{name: CAIRN_LOG_FORMAT, value: json}].
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Listen on IPv6 too. Required if the pods' first address is an IPv6 address.
ipv6: false
# These two are part of the servers' addresses. Do not change them after the installation.
clusterDomain: cluster.local
fullnameOverride: ""
