{{- /* With the default values this equals packaging/kubernetes.yaml, whose comments give the reasons. */ -}}
{{- if include "evald.enabled" . -}}
{{- include "evald.check" . -}}
{{- $plain := include "evald.name" . -}}
{{- $name := quote $plain -}}
{{- $nodes := list -}}
{{- $replicas := .Values.replicas | default 3 | int -}}
{{- range until $replicas -}}
  {{- $nodes = append $nodes (printf "%s-%d.%s.$(NS).svc:6379" $plain . $plain) -}}
{{- end -}}
{{- $args := concat (list "serve" "--dir" "/data" "--cluster" (join "," $nodes)) (.Values.extraArgs | default list) -}}
{{- $volumes := .Values.extraVolumes | default list -}}
{{- $mounts := prepend (.Values.extraVolumeMounts | default list) (dict "name" "data" "mountPath" "/data") -}}
{{- if (.Values.tls).enabled -}}
  {{- /* The whole Secret is mounted: the kubelet would not renew a file under subPath. */ -}}
  {{- $volumes = append $volumes (dict "name" "tls" "secret" (dict "secretName" .Values.tls.secretName)) -}}
  {{- $mounts = append $mounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}}
spec:
  serviceName: {{ $name }}
  replicas: {{ $replicas }}
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata:
      labels: {{ merge (dict "app" $plain) (.Values.podLabels | default dict) | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
      {{- range . }}
      - name: {{ quote . }}
      {{- end }}
      {{- end }}
      {{- with include "evald.serviceAccountName" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with $volumes }}
      volumes: {{ toJson . }}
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
        image: {{ include "evald.image" . | quote }}
        {{- with .Values.image.pullPolicy }}
        imagePullPolicy: {{ quote . }}
        {{- end }}
        args: {{ toJson $args }}
        resources: {{ toJson .Values.resources }}
        ports: [{name: http, containerPort: {{ include "evald.httpPort" . }}}]
        {{- with .Values.envFrom }}
        envFrom: {{ toJson . }}
        {{- end }}
        env:
        {{- include "evald.fixedEnv" . | nindent 8 }}
        {{- include "evald.httpEnv" . | trim | nindent 8 }}
        {{- range .Values.env }}
        - {{ toJson . }}
        {{- end }}
        readinessProbe:
          httpGet: {path: /readyz, port: http, scheme: {{ include "evald.httpScheme" . }}}
          initialDelaySeconds: {{ ternary .Values.readinessDelaySeconds 35 (hasKey .Values "readinessDelaySeconds") }}
          periodSeconds: 2
          timeoutSeconds: 3
        livenessProbe: {tcpSocket: {port: 16379}, periodSeconds: 10, failureThreshold: 6}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: {{ toJson $mounts }}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ quote .Values.storage.size }}}}
      {{- with .Values.storage.className }}
      storageClassName: {{ quote . }}
      {{- end }}
{{- end }}
