{{- /* The names that were given a value and are not in values.yaml, as JSON. Helm itself adds `global` to a subchart. */}}
{{- define "raft-protect.unknown" }}
{{- $known := list "global" "image" "imagePullSecrets" "statefulset" "endpoints" "maxReplicas" "repo" "claim" "recipient" }}
{{- $known = concat $known (list "snapshotEvery" "keepWithin" "rehearseEvery" "checks" "loginRole" "loginPath" "envSecret" "tokenSecret") }}
{{- $known = concat $known (list "tlsSecret" "caSecret" "bucketCaSecret" "identitySecret" "httpsProxy" "httpProxy" "noProxy") }}
{{- $known = concat $known (list "extraArgs" "serviceAccountAnnotations" "podAnnotations" "podLabels" "podSecurityContext") }}
{{- $known = concat $known (list "resources" "nodeSelector" "tolerations") }}
{{- $unknown := list }}
{{- range $name, $value := .Values }}
{{- if not (or (has $name $known) (kindIs "invalid" $value)) }}{{ $unknown = append $unknown $name }}{{ end }}
{{- end }}
{{- toJson $unknown }}
{{- end }}

{{- /* Without these two values, the pod would prune backups that are wanted, or store them unencrypted. */}}
{{- define "raft-protect.refuseMisspelt" }}
{{- range $name := include "raft-protect.unknown" . | fromJsonArray }}
{{- $plain := regexReplaceAll "[^a-z]" (lower $name) "" }}
{{- $value := toJson (get $.Values $name) }}
{{- $removal := printf "If an earlier revision has set it, add --set %s=null." $name }}
{{- if or (regexMatch "^re?[cs].{0,3}p.{0,4}[nt]s?$|recipient" $plain) (regexMatch "\"age1[a-z0-9]" $value) }}
{{- fail (printf "The chart has no value %s, so it would not encrypt to that key. Set recipient instead. %s" $name $removal) }}
{{- end }}
{{- if regexMatch "^ke+p+(w.*|.*thin|for|last|days|daily)?$|within|reten[ts]ion|^retain" $plain }}
{{- fail (printf "The chart has no value %s, so it would not keep what you meant. Set keepWithin instead. %s" $name $removal) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* `recipient` as a list, in JSON. */}}
{{- define "raft-protect.recipients" }}
{{- kindIs "slice" .Values.recipient | ternary .Values.recipient (list .Values.recipient) | compact | toJson }}
{{- end }}
