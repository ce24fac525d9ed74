{{- if include "evald.enabled" . -}}
{{- $name := include "evald.name" . -}}
apiVersion: v1
kind: Service
metadata: {name: {{ quote $name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ quote $name }}}
  ports: [{name: redis, port: 6379}, {name: nodes, port: 16379}, {name: sentinel, port: 26379}]
---
apiVersion: v1
kind: Service
metadata:
  name: {{ printf "%s-client" $name | quote }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  selector: {app: {{ quote $name }}}
  ports:
  - {name: redis, port: 6379}
  {{- if not .Values.shards }}
  - {name: sentinel, port: 26379}
  {{- end }}
{{- end }}
