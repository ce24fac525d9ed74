{{/* Refuses the bad values that values.schema.json cannot describe. */}}
{{- define "evald.check" -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" (include "evald.name" .)) -}}
  {{- fail (printf "the name %q must start with a letter, have no dots, and have at most 52 characters: %s" (include "evald.name" .)
    "change the release's name, or set fullnameOverride") -}}
{{- end -}}
{{- if and .Values.image.digest (contains "@" (.Values.image.tag | default "")) -}}
  {{- fail "image.tag has a digest already: remove it or image.digest" -}}
{{- end -}}
{{- with .Values.tls -}}
  {{- if and .enabled (not .secretName) -}}{{- fail "tls.enabled needs tls.secretName" -}}{{- end -}}
  {{- if and .secretName (not .enabled) -}}{{- fail "tls.secretName needs tls.enabled" -}}{{- end -}}
  {{- if and .authClients (not .enabled) -}}{{- fail "tls.authClients needs tls.enabled" -}}{{- end -}}
{{- end -}}
{{- if eq (include "evald.passwordKey" .) "cluster" "cluster-alternate" -}}
  {{- fail "metrics.passwordKey must not name the cluster secret: Prometheus would get it" -}}
{{- end -}}
{{- if and (.Values.serviceAccount).annotations (not .Values.serviceAccount.create) -}}
  {{- fail "serviceAccount.annotations needs serviceAccount.create" -}}
{{- end -}}
{{- if hasKey (.Values.podLabels | default dict) "app" -}}{{- fail "podLabels must not set app: it selects the pods" -}}{{- end -}}
{{- if and .Values.shards (has (.Values.clientMode | default "") (list "standalone" "sentinel")) -}}
  {{- fail "shards need clientMode cluster or auto" -}}
{{- end -}}
{{- include "evald.checkMemory" . -}}
{{- include "evald.checkEnv" . -}}
{{- include "evald.checkHTTP" . -}}
{{- include "evald.checkArgs" . -}}
{{- include "evald.checkVolumes" . -}}
{{- end -}}

{{/* The MiB of a size such as 512mb or 3Gi. */}}
{{- define "evald.mib" -}}
{{- mul (regexFind "^[0-9]+" . | atoi) (ternary 1024 1 (regexMatch "[gG]" .)) -}}
{{- end -}}

{{/* The formula of docs/operate/memory.md. Only the limit must cover Raft's 32 MB: a pod may exceed its request. */}}
{{- define "evald.checkMemory" -}}
{{- $data := include "evald.mib" .Values.maxmemory | atoi -}}
{{- $shards := max 1 .Values.shards -}}
{{- $steady := mul $shards (add $data (max 70 (div $data 5))) -}}
{{- $peak := add $steady (mul $shards 32) -}}
{{- $request := include "evald.mib" .Values.resources.requests.memory | atoi -}}
{{- $limit := include "evald.mib" .Values.resources.limits.memory | atoi -}}
{{- if or (lt $request (int $steady)) (lt $limit (int $peak)) -}}
  {{- fail (printf "these values of maxmemory and shards need resources.requests.memory of at least %dMi, and %s of at least %dMi"
    $steady "resources.limits.memory" $peak) -}}
{{- end -}}
{{- if lt $limit $request -}}{{- fail "resources.limits.memory must be at least resources.requests.memory" -}}{{- end -}}
{{- end -}}

{{- define "evald.checkEnv" -}}
{{- $reserved := list "EVALD_SHARDS" -}}
{{- range include "evald.fixedEnv" . | fromYamlArray -}}{{- $reserved = append $reserved .name -}}{{- end -}}
{{- range .Values.env -}}
  {{- if has .name $reserved -}}{{- fail (printf "env must not set %s: the chart sets it from other values" .name) -}}{{- end -}}
{{- end -}}
{{- end -}}

{{/* The kubelet must reach an HTTP port that env has changed, and Prometheus needs the password. */}}
{{- define "evald.checkHTTP" -}}
{{- $user := include "evald.userEnv" . | fromJson -}}
{{- with $user.EVALD_HTTP_PORT -}}
  {{- $port := .value | default "" | atoi -}}
  {{- if or (lt $port 1) (gt $port 65535) -}}
    {{- fail "EVALD_HTTP_PORT in env must have a value from 1 to 65535: the readiness probe uses that port" -}}
  {{- end -}}
{{- end -}}
{{- with $user.EVALD_HTTP_TLS -}}
  {{- if not (has (.value | default "" | lower) (list "yes" "no")) -}}
    {{- fail "EVALD_HTTP_TLS in env must have the value yes or no: the readiness probe depends on it" -}}
  {{- end -}}
{{- end -}}
{{- with $user.EVALD_HTTP_BIND -}}
  {{- if and (not .valueFrom) (regexMatch "^(\\s|127\\.[0-9.]+|::1|localhost)*$" (.value | default "")) -}}
    {{- fail "remove EVALD_HTTP_BIND from env: the readiness probe connects to the pod's address" -}}
  {{- end -}}
{{- end -}}
{{- if or $user.EVALD_HTTP_BIND $user.EVALD_HTTP_PASSWORD -}}
  {{- if or ((.Values.metrics).podMonitor).enabled (ne (include "evald.passwordKey" .) "password") -}}
    {{- fail "to use the values under metrics, remove EVALD_HTTP_BIND and EVALD_HTTP_PASSWORD from env" -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Arguments override variables, so these would bypass the other checks, or lose data at every start. */}}
{{- define "evald.checkArgs" -}}
{{- $flags := "addr|dir|cluster|shards|in-memory|rejoin|reset-shard" -}}
{{- $parameters := list "dir" "port" "cluster-port" "http-port" "http-bind" "http-tls" "http-password" -}}
{{- range include "evald.fixedEnv" . | fromYamlArray -}}
  {{- $parameters = append $parameters (trimPrefix "EVALD_" .name | lower | replace "_" "-") -}}
{{- end -}}
{{- range .Values.extraArgs -}}
  {{- if regexMatch (printf "^--?(%s)(=|$)" $flags) . -}}
    {{- fail (printf "extraArgs must not have %s: the chart decides a node's address, shards and data" .) -}}
  {{- end -}}
  {{- if regexMatch (printf "(?i)^(--?set=)?(%s)=" (join "|" $parameters)) . -}}
    {{- fail (printf "extraArgs must not set %s: the chart sets it from other values" (regexReplaceAll "^(--?set=)?([^=]*)=.*" . "$2")) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "evald.checkVolumes" -}}
{{- $names := list "data" -}}
{{- $paths := list "/data" -}}
{{- if (.Values.tls).enabled -}}{{- $names = append $names "tls" -}}{{- $paths = append $paths "/tls" -}}{{- end -}}
{{- range .Values.extraVolumes -}}
  {{- if has .name $names -}}{{- fail (printf "extraVolumes: the volume name %s is in use" .name) -}}{{- end -}}
  {{- $names = append $names .name -}}
{{- end -}}
{{- range .Values.extraVolumeMounts -}}
  {{- if not (has .name $names) -}}{{- fail (printf "extraVolumeMounts: extraVolumes has no volume %s" .name) -}}{{- end -}}
  {{- if has (clean .mountPath) $paths -}}{{- fail (printf "extraVolumeMounts: the path %s is in use" .mountPath) -}}{{- end -}}
  {{- $paths = append $paths (clean .mountPath) -}}
{{- end -}}
{{- end -}}
