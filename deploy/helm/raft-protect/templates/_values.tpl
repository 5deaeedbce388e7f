{{- /* The names that were given a value and are not in values.yaml, as JSON. Helm itself adds `global` to a subchart. */}}
{{- define "raft-protect.unknown" }}
{{- $known := list "global" "image" "imagePullSecrets" "statefulset" "endpoints" "maxReplicas" "repo" "claim" "recipient" "noEncryption" }}
{{- $known = concat $known (list "snapshotEvery" "keepWithin" "rehearseEvery" "checks" "loginRole" "loginPath" "envSecret" "tokenSecret") }}
{{- $known = concat $known (list "tlsSecret" "caSecret" "bucketCaSecret" "identitySecret" "httpsProxy" "httpProxy" "noProxy") }}
{{- $known = concat $known (list "extraArgs" "serviceAccountAnnotations" "podAnnotations" "podLabels" "podSecurityContext") }}
{{- $known = concat $known (list "resources" "nodeSelector" "tolerations") }}
{{- $known = concat $known (list "keepDaily" "keepWeekly" "keepMonthly" "keepYearly") }}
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
{{- if regexMatch "^ke+p+(da[iy]?l|we+k|mon|ye?a|annual|hour)|^(dai|week|month|year)ly" $plain }}
{{- fail (printf "The chart has no value %s, so it would not keep what you meant. Set keepDaily, keepWeekly, keepMonthly or keepYearly instead. %s" $name $removal) }}
{{- end }}
{{- if regexMatch "^ke+p+(w.*|.*thin|for|last|days)?$|within|reten[ts]ion|^retain" $plain }}
{{- fail (printf "The chart has no value %s, so it would not keep what you meant. Set keepWithin instead. %s" $name $removal) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Deleting backups, and storing them in the clear, are never defaults. */}}
{{- define "raft-protect.requireDecisions" }}
{{- $v := .Values }}
{{- $extra := join " " $v.extraArgs }}
{{- $calendar := include "raft-protect.calendar" . | fromJson }}
{{- if and (kindIs "invalid" $v.keepWithin) (not $calendar) (not (regexMatch "--keep(-[a-z]+)?[= ]" $extra)) }}
{{- fail "Say how long backups are kept: add --set keepWithin=30d or another period, or --set keepWithin= to remove none." }}
{{- end }}
{{- range $period := prepend (regexFindAll "--keep-within[= ][^ ]+" $extra -1) (toString (default "" $v.keepWithin)) }}
{{- $period = regexReplaceAll "^--keep-within[= ]" $period "" }}
{{- $bare := "([0-9])[mM]([0-9]|$)" }}
{{- if regexMatch $bare $period }}
{{- fail (printf "The retention %s is ambiguous, because m can mean minutes or months. Write %s for months, or %s for minutes." $period (regexReplaceAll $bare $period "${1}mo${2}") (regexReplaceAll $bare $period "${1}min${2}")) }}
{{- end }}
{{- if not (regexMatch "^([0-9]+([.][0-9]+)?(min|mo|ms|[ywdhs]))*$" $period) }}
{{- fail (printf "The retention %s is not a period. Write a number and a unit: 90min, 12h, 14d, 2w, 6mo or 1y." $period) }}
{{- end }}
{{- end }}
{{- $recipients := include "raft-protect.recipients" . | fromJsonArray }}
{{- $isPlain := eq (toString $v.noEncryption) "true" }}
{{- if and $isPlain $recipients }}{{ fail "Set either recipient or noEncryption." }}{{ end }}
{{- $given := kindIs "slice" $v.recipient | ternary $v.recipient (list $v.recipient) }}
{{- if and (not $isPlain) (not (kindIs "invalid" $v.recipient)) (or (not $recipients) (ne (len $given) (len $recipients))) }}
{{- fail "A recipient is empty. Set it to a public age key. If you mean to give none, add --set recipient=null." }}
{{- end }}
{{- /* An upgrade usually continues a repository. If it names a new one, the pod refuses to begin it. */}}
{{- $isDecided := or $isPlain $recipients $v.loginRole (regexMatch "--recipient|--no-encryption" $extra) .Release.IsUpgrade }}
{{- if and (hasPrefix "s3://" $v.repo) (not $isDecided) }}
{{- fail "Whoever can read the bucket could read the backups. Set recipient to a public age key, or add --set noEncryption=true." }}
{{- end }}
{{- end }}

{{- /* The flags for the values from keepDaily to keepYearly that are set, as JSON. */}}
{{- define "raft-protect.calendar" }}
{{- $flags := dict }}
{{- range $name := list "keepDaily" "keepWeekly" "keepMonthly" "keepYearly" }}
{{- $count := toString (get $.Values $name) }}
{{- if regexMatch "^[1-9][0-9]*$" $count }}{{ $flags = set $flags (kebabcase $name) $count }}
{{- else if not (has $count (list "" "<nil>")) }}
{{- fail (printf "%s is %s, and has to be a number of snapshots, such as 12. To keep none by it, add --set %s=null." $name $count $name) }}
{{- end }}
{{- end }}
{{- toJson $flags }}
{{- end }}

{{- /* `recipient` as a list, in JSON. */}}
{{- define "raft-protect.recipients" }}
{{- kindIs "slice" .Values.recipient | ternary .Values.recipient (list .Values.recipient) | compact | toJson }}
{{- end }}
