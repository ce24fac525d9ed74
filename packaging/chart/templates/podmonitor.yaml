{{- /* A PodMonitor needs no Service for the HTTP port, and also scrapes the pods that are not ready. */ -}}
{{- if and (include "evald.enabled" .) ((.Values.metrics).podMonitor).enabled -}}
{{- $name := include "evald.name" . -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  {{- with .Values.metrics.podMonitor.labels }}
  labels: {{ toJson . }}
  {{- end }}
spec:
  jobLabel: app
  selector: {matchLabels: {app: {{ quote $name }}}}
  podMetricsEndpoints:
  - port: http
    {{- with .Values.metrics.podMonitor.interval }}
    interval: {{ quote . }}
    {{- end }}
    authorization: {credentials: {name: {{ include "evald.secretName" . | quote }}, key: {{ include "evald.passwordKey" . | quote }}}}
    {{- if eq (include "evald.httpScheme" .) "HTTPS" }}
    {{- if not (.Values.tls).enabled }}{{ fail "metrics.podMonitor with EVALD_HTTP_TLS needs tls.enabled" }}{{ end }}
    scheme: https
    tlsConfig:
      serverName: {{ printf "%s-client.%s.svc" $name .Release.Namespace | quote }}
      ca: {secret: {name: {{ quote .Values.tls.secretName }}, key: ca.crt}}
    {{- end }}
{{- end }}
