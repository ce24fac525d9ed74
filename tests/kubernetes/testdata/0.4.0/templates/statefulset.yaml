{{- /* With the default values this equals packaging/kubernetes.yaml, whose comments give the reasons. */ -}}
{{- include "evald.check" . -}}
{{- $name := quote .Release.Name -}}
{{- $secret := quote (.Values.secretName | default .Release.Name) -}}
{{- $nodes := list -}}
{{- range until 3 -}}
  {{- $nodes = append $nodes (printf "%s-%d.%s.$(NS).svc:6379" $.Release.Name . $.Release.Name) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}}
spec:
  serviceName: {{ $name }}
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}}
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
      {{- range . }}
      - name: {{ quote . }}
      {{- end }}
      {{- end }}
      {{- if .Values.antiAffinity }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: {{ $name }}}}}
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: {{ $name }}}}}
      {{- end }}
      containers:
      - name: evald
        image: "{{ required "set image.repository" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
        args: [serve, --dir, /data, --cluster, {{ join "," $nodes | quote }}]
        resources: {{ toJson .Values.resources }}
        env:
        - {name: NS, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: EVALD_MAXMEMORY, value: {{ quote .Values.maxmemory }}}
        - {name: EVALD_CLUSTER_SECRET, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster}}}
        - {name: EVALD_REQUIREPASS, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: password}}}
        - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: password}}}
        {{- range .Values.env }}
        - {{ toJson . }}
        {{- end }}
        {{- if .Values.shards }}
        - {name: EVALD_SHARDS, value: {{ quote .Values.shards }}}
        - {name: EVALD_HTTP_PORT, value: "9121"}
        - {name: EVALD_HTTP_BIND, value: "*"}
        - {name: EVALD_HTTP_PASSWORD, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: password}}}
        readinessProbe: {httpGet: {path: /readyz, port: 9121}, periodSeconds: 5, timeoutSeconds: 3}
        {{- else }}
        readinessProbe: {exec: {command: [/evald, cli, -e, GET, probe]}, periodSeconds: 5, timeoutSeconds: 3}
        {{- end }}
        livenessProbe: {tcpSocket: {port: 16379}, periodSeconds: 10, failureThreshold: 6}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ quote .Values.storage.size }}}}
      {{- with .Values.storage.className }}
      storageClassName: {{ quote . }}
      {{- end }}
