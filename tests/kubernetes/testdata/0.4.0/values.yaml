image:
  repository: "" # required
  tag: "" # default: the chart's appVersion
  pullSecrets: [] # names of Secrets
# An existing Secret with the keys "cluster" (the cluster secret) and "password" (for clients). Default: the name of the release.
secretName: ""
# Shards in each pod, on ports from 6379 up; 0 for an unsharded cluster. Once set, it cannot return to 0.
shards: 0
# For each shard, in mb or gb. The pod's memory must cover all shards, with at least a fifth more.
maxmemory: 1gb
# For the whole pod, with memory in Mi or Gi. Set no CPU limit: throttling delays heartbeats and causes elections.
resources:
  requests: {cpu: "1", memory: 3Gi}
  limits: {memory: 3Gi}
# Kubernetes does not let an upgrade change these.
storage:
  size: 20Gi
  className: "" # default: the cluster's default class
# Requires a machine for each pod. Turn it off only for tests: two pods on one machine lose the majority together.
antiAffinity: true
# Other parameters as environment variables, such as {name: EVALD_MAXMEMORY_POLICY, value: allkeys-lru}.
env: []
