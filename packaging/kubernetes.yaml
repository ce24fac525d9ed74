# A three-node cluster on three machines (docs/operate/kubernetes.md). First create the cluster secret and the client password:
#   kubectl create secret generic evald --from-literal=cluster=... --from-literal=password=...
# The Helm chart in packaging/chart renders the same objects, and tests/kubernetes compares the two.

# Gives the pods their names. It includes unready pods, because the nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata: {name: evald}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: evald}
  ports: [{name: redis, port: 6379}, {name: nodes, port: 16379}, {name: sentinel, port: 26379}]
---
# For clients: only the pods that are ready.
apiVersion: v1
kind: Service
metadata: {name: evald-client}
spec:
  selector: {app: evald}
  ports: [{name: redis, port: 6379}, {name: sentinel, port: 26379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: evald}
spec:
  serviceName: evald
  replicas: 3
  podManagementPolicy: Parallel # the first pod cannot become ready alone
  selector: {matchLabels: {app: evald}}
  template:
    metadata: {labels: {app: evald}}
    spec:
      terminationGracePeriodSeconds: 60 # time to transfer leadership and flush pending writes
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity: # two pods on one machine would lose the majority together
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: evald}}}
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: evald}}}
      containers:
      - name: evald
        image: your-registry/evald:0.9.0 # where you pushed the image
        # Clients get these names in redirects and from Sentinel, so they must resolve from every namespace.
        # A volume belongs to its node's name: for an existing cluster, keep the list that it was created with.
        args: [serve, --dir, /data, --cluster, "evald-0.evald.$(NS).svc:6379,evald-1.evald.$(NS).svc:6379,evald-2.evald.$(NS).svc:6379"]
        resources: # no CPU limit: throttling delays heartbeats and causes elections
          requests: {cpu: "1", memory: 3Gi}
          limits: {memory: 3Gi}
        ports: [{name: http, containerPort: 9121}]
        env:
        - {name: NS, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: EVALD_MAXMEMORY, value: 1gb} # docs/operate/memory.md says how much more the limit must allow
        - {name: EVALD_CLUSTER_SECRET, valueFrom: {secretKeyRef: {name: evald, key: cluster}}}
        - {name: EVALD_CLUSTER_SECRET_ALTERNATE, valueFrom: {secretKeyRef: {name: evald, key: cluster-alternate, optional: true}}}
        - {name: EVALD_REQUIREPASS, valueFrom: {secretKeyRef: {name: evald, key: password}}}
        - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: evald, key: password}}} # for kubectl exec
        # For shards, uncomment the next line, and multiply the resources by their number.
        # - {name: EVALD_SHARDS, value: "4"} # on ports 6379 to 6382, which the Services need not list
        # The HTTP port serves the readiness probe, and /metrics with a password.
        - {name: EVALD_HTTP_PORT, value: "9121"}
        - {name: EVALD_HTTP_TLS, value: "no"}
        - {name: EVALD_HTTP_BIND, value: "*"}
        - {name: EVALD_HTTP_PASSWORD, valueFrom: {secretKeyRef: {name: evald, key: password}}}
        - {name: EVALD_CONSOLE, value: "no"}
        # /readyz describes this node. A command would test the leader, to which followers proxy it.
        readinessProbe:
          httpGet: {path: /readyz, port: http, scheme: HTTP}
          # DNS can give a pod's old address for 30 s, and two pods that restart within that time cannot find each other.
          # Unlike minReadySeconds, this delay also holds back evictions and parallel StatefulSets.
          initialDelaySeconds: 35
          periodSeconds: 2
          timeoutSeconds: 3
        # A node without a leader waits for the others: a restart would not help it. So this probes only the peer port,
        # which opens before the client port.
        livenessProbe: {tcpSocket: {port: 16379}, periodSeconds: 10, failureThreshold: 6}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: evald}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: evald}}}
