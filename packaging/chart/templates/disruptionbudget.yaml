{{- if include "evald.enabled" . -}}
{{- $name := include "evald.name" . | quote -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: {{ $name }}}}}
{{- end }}
