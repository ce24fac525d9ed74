{{/*
`helm upgrade --reuse-values` does not add the defaults of values that are newer than the release. So every value that 0.4.0 lacks may be
missing, and is read as in (.Values.tls).enabled.
*/}}

{{/* "true" unless the value enabled is false. */}}
{{- define "evald.enabled" -}}
{{- if ne (toString .Values.enabled) "false" -}}true{{- end -}}
{{- end -}}

{{/* The name of the objects. The nodes' names derive from it and cannot change, so the default must stay, also in a dependency. */}}
{{- define "evald.name" -}}
{{- if .Values.fullnameOverride -}}{{ .Values.fullnameOverride }}
{{- else if .Values.nameOverride -}}{{ .Release.Name }}-{{ .Values.nameOverride }}
{{- else -}}{{ .Release.Name }}
{{- end -}}
{{- end -}}

{{- define "evald.secretName" -}}
{{- .Values.secretName | default (include "evald.name" .) -}}
{{- end -}}

{{- define "evald.passwordKey" -}}
{{- (.Values.metrics).passwordKey | default "password" -}}
{{- end -}}

{{/* The name of the pods' service account, or nothing for the default one. */}}
{{- define "evald.serviceAccountName" -}}
{{- with .Values.serviceAccount -}}
  {{- if .name -}}{{ .name }}{{- else if .create -}}{{ include "evald.name" $ }}{{- end -}}
{{- end -}}
{{- end -}}

{{- define "evald.image" -}}
{{- required "set image.repository" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion -}}
{{- with .Values.image.digest }}@{{ . }}{{ end -}}
{{- end -}}

{{/* The entries of the value env by their names, as JSON. */}}
{{- define "evald.userEnv" -}}
{{- $byName := dict -}}
{{- range .Values.env -}}{{- $_ := set $byName .name . -}}{{- end -}}
{{- toJson $byName -}}
{{- end -}}

{{/* The variables that the chart sets and env may not, as a YAML list. */}}
{{- define "evald.fixedEnv" -}}
{{- $secret := include "evald.secretName" . | quote -}}
- {name: NS, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: EVALD_MAXMEMORY, value: {{ quote .Values.maxmemory }}}
- {name: EVALD_CLUSTER_SECRET, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster}}}
- {name: EVALD_CLUSTER_SECRET_ALTERNATE, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster-alternate, optional: true}}}
- {name: EVALD_REQUIREPASS, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: password}}}
- {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: {{ $secret }}, key: password}}}
{{- with .Values.clientMode }}
- {name: EVALD_CLUSTER_CLIENT_MODE, value: {{ quote . }}}
{{- end }}
{{- with .Values.shards }}
- {name: EVALD_SHARDS, value: {{ quote . }}}
{{- end }}
{{- if (.Values.tls).enabled }}
- {name: EVALD_PORT, value: "0"}
- {name: EVALD_TLS_PORT, value: "6379"}
- {name: EVALD_TLS_CERT_FILE, value: /tls/tls.crt}
- {name: EVALD_TLS_KEY_FILE, value: /tls/tls.key}
- {name: EVALD_TLS_AUTH_CLIENTS, value: {{ if .Values.tls.authClients }}"yes"{{ else }}"no"{{ end }}}
{{- if .Values.tls.authClients }}
- {name: EVALD_TLS_CA_CERT_FILE, value: /tls/ca.crt}
{{- end }}
{{- end }}
{{- end -}}

{{/*
The variables of the HTTP port that env does not set, as a YAML list.
EVALD_HTTP_TLS is set even to evald's default, so that neither envFrom nor a configuration file can make the probe fail.
*/}}
{{- define "evald.httpEnv" -}}
{{- $user := include "evald.userEnv" . | fromJson -}}
{{- if not $user.EVALD_HTTP_PORT }}
- {name: EVALD_HTTP_PORT, value: "9121"}
{{- end }}
{{- if not $user.EVALD_HTTP_TLS }}
- {name: EVALD_HTTP_TLS, value: {{ if (.Values.tls).enabled }}"yes"{{ else }}"no"{{ end }}}
{{- end }}
{{- if not $user.EVALD_HTTP_BIND }}
- {name: EVALD_HTTP_BIND, value: "*"}
{{- end }}
{{- if not $user.EVALD_HTTP_PASSWORD }}
- name: EVALD_HTTP_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "evald.secretName" . | quote }}, key: {{ include "evald.passwordKey" . | quote }}}}
{{- end }}
{{- if not $user.EVALD_CONSOLE }}
- {name: EVALD_CONSOLE, value: "no"}
{{- end }}
{{- end -}}

{{- define "evald.httpPort" -}}
{{- include "evald.userEnv" . | fromJson | dig "EVALD_HTTP_PORT" "value" "9121" | atoi -}}
{{- end -}}

{{/* HTTP or HTTPS. */}}
{{- define "evald.httpScheme" -}}
{{- $tls := include "evald.userEnv" . | fromJson | dig "EVALD_HTTP_TLS" "value" (ternary "yes" "no" (not (not (.Values.tls).enabled))) -}}
{{- ternary "HTTPS" "HTTP" (eq (lower $tls) "yes") -}}
{{- end -}}
