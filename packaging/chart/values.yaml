# docs/operate/kubernetes.md is the manual.

# false renders nothing. A parent chart can use it as the condition of this dependency.
enabled: true
# The name of the objects and their "app" label: fullnameOverride, or RELEASE-nameOverride, or else the release's name.
# Set one when you add the chart as a dependency. Never change the name afterwards: it would start a new, empty cluster.
nameOverride: ""
fullnameOverride: ""
image:
  repository: "" # required
  tag: "" # default: the chart's appVersion
  digest: "" # sha256:...; takes precedence over the tag
  pullPolicy: "" # Always, IfNotPresent or Never
  pullSecrets: [] # names of Secrets
# An existing Secret with the keys "cluster" (the cluster secret) and "password" (for clients), and during a rotation also
# "cluster-alternate". Default: the name of the objects.
secretName: ""
# What clients see (docs/start/connect.md): standalone, sentinel or cluster. Choose one for a new installation; shards need cluster.
clientMode: "" # default: evald's, which is auto
# Pods: 3, 5 or 7. After a change, add or remove the nodes as the manual says. Never use kubectl scale.
replicas: 3
# Shards in each pod, on ports from 6379 up; 0 for an unsharded cluster. Once set, it cannot return to 0.
shards: 0
# For each shard, in mb or gb. The pod's memory limit must cover all shards, each with a fifth more (at least 70 MB) and 32 MB for Raft.
maxmemory: 1gb
# For the whole pod, with memory in Mi or Gi. Set no CPU limit: throttling delays heartbeats and causes elections.
resources:
  requests: {cpu: "1", memory: 3Gi}
  limits: {memory: 3Gi}
# Kubernetes does not let an upgrade change these.
storage:
  size: 20Gi
  className: "" # default: the cluster's default class
# A new pod stays unready for this long, so that DNS has its address before the next pod stops. Keep it above the TTL of your DNS.
readinessDelaySeconds: 35

# Only TLS on the client, Sentinel and HTTP ports. The nodes always encrypt their own traffic.
tls:
  enabled: false
  secretName: "" # an existing Secret with the keys tls.crt and tls.key, as cert-manager writes it; mounted at /tls
  authClients: false # requires client certificates that are signed by the Secret's ca.crt
metrics:
  passwordKey: password # the key of secretName that protects /metrics
  podMonitor: # needs the Prometheus Operator
    enabled: false
    interval: "" # such as 30s; default: that of Prometheus
    labels: {}
service: # for clients
  annotations: {}
serviceAccount:
  create: false
  name: "" # default: the name of the objects with create, and otherwise the namespace's default account
  annotations: {} # needs create

# Requires a machine for each pod. Turn it off only for tests: two pods on one machine lose the majority together.
antiAffinity: true
# These go into the pod unchanged.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# Other parameters as environment variables, such as {name: EVALD_MAXMEMORY_POLICY, value: allkeys-lru}.
env: []
# Secrets and ConfigMaps whose keys are variables, such as {secretRef: {name: archive}}. They cannot override what the chart sets.
envFrom: []
# More arguments of evald serve, such as [--config, /config/evald.conf].
extraArgs: []
extraVolumes: []
extraVolumeMounts: []
