{{/* The MiB of a size such as 512mb or 3Gi. */}}
{{- define "evald.mib" -}}
{{- mul (regexFind "^[0-9]+" . | atoi) (ternary 1024 1 (regexMatch "[gG]" .)) -}}
{{- end -}}

{{/* Refuses the bad values that values.schema.json cannot describe. */}}
{{- define "evald.check" -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" .Release.Name) -}}
  {{- fail "the release name must start with a letter, have no dots, and have at most 52 characters" -}}
{{- end -}}
{{- $data := include "evald.mib" .Values.maxmemory | atoi -}}
{{- $need := mul (max 1 .Values.shards) (add $data (max 70 (div $data 5))) -}}
{{- $request := include "evald.mib" .Values.resources.requests.memory | atoi -}}
{{- if lt $request (int $need) -}}
  {{- fail (printf "resources.requests.memory must be at least %dMi for these values of maxmemory and shards" $need) -}}
{{- end -}}
{{- if lt (include "evald.mib" .Values.resources.limits.memory | atoi) $request -}}
  {{- fail "resources.limits.memory must be at least resources.requests.memory" -}}
{{- end -}}
{{- $reserved := list "NS" "EVALD_MAXMEMORY" "EVALD_SHARDS" "EVALD_CLUSTER_SECRET" "EVALD_REQUIREPASS" "REDISCLI_AUTH" -}}
{{- if .Values.shards -}}
  {{- $reserved = concat $reserved (list "EVALD_HTTP_PORT" "EVALD_HTTP_BIND" "EVALD_HTTP_PASSWORD") -}}
{{- end -}}
{{- range .Values.env -}}
  {{- if has .name $reserved -}}{{- fail (printf "env must not set %s: the chart sets it from other values" .name) -}}{{- end -}}
{{- end -}}
{{- end -}}
