{{- $v := .Values }}
{{- include "raft-protect.refuseMisspelt" . }}
{{- if eq (empty $v.statefulset) (empty $v.endpoints) }}{{ fail "Set either statefulset or endpoints." }}{{ end }}
{{- $repo := required "Set repo, for example to s3://backups/vault." $v.repo }}
{{- if not (or (hasPrefix "s3://" $repo) (and $v.claim (hasPrefix "/backups/" $repo))) }}
{{- fail "A repository inside the pod would end with it. Set repo to s3://bucket/prefix, or set claim and a repo below /backups/." }}
{{- end }}
{{- include "raft-protect.requireDecisions" . }}
{{- if and $v.checks (not $v.rehearseEvery) }}{{ fail "The checks run in rehearsals. Set rehearseEvery, for example to 7d." }}{{ end }}
{{- $flags := dict "repo" $repo "statefulset" $v.statefulset "endpoint" (join "," $v.endpoints) }}
{{- $flags = merge $flags (dict "snapshot-every" $v.snapshotEvery "keep-within" $v.keepWithin "rehearse-every" $v.rehearseEvery) }}
{{- $flags = merge $flags (include "raft-protect.calendar" . | fromJson) }}
{{- if not $v.snapshotEvery }}
{{- $flags = set $flags "snapshot-every" (empty $v.statefulset | ternary "1h" "24h") }}
{{- if and $v.statefulset (not (contains "--snapshots-only-every" (join " " $v.extraArgs))) }}{{ $flags = set $flags "snapshots-only-every" "1h" }}{{ end }}
{{- end }}
{{- if $v.loginRole }}{{ $flags = merge $flags (dict "login-role" $v.loginRole "login-path" $v.loginPath) }}{{ end }}
{{- if $v.tokenSecret }}{{ $flags = set $flags "token-file" "/secrets/token/token" }}{{ end }}
{{- if $v.identitySecret }}{{ $flags = set $flags "identity" "/secrets/identity/key.txt" }}{{ end }}
{{- if $v.tlsSecret }}
{{- $flags = merge $flags (dict "cacert" "/secrets/tls/ca.crt" "cert" "/secrets/tls/tls.crt" "key" "/secrets/tls/tls.key") }}
{{- end }}
{{- if $v.caSecret }}{{ $flags = set $flags "cacert" "/secrets/ca/ca.crt" }}{{ end }}
{{- $secrets := dict "token" $v.tokenSecret "tls" $v.tlsSecret "ca" $v.caSecret "bucket-ca" $v.bucketCaSecret "identity" $v.identitySecret }}
{{- $env := dict "HTTPS_PROXY" $v.httpsProxy "HTTP_PROXY" $v.httpProxy }}
{{- if or $v.httpsProxy $v.httpProxy $v.noProxy }}
{{- /* kubectl reads these variables too, and has to reach the API server directly. */}}
{{- $env = set $env "NO_PROXY" (list "$(KUBERNETES_SERVICE_HOST)" (join "," $v.noProxy) | compact | join ",") }}
{{- end }}
{{- if $v.bucketCaSecret }}{{ $env = set $env "AWS_CA_BUNDLE" "/secrets/bucket-ca/ca.crt" }}{{ end }}
{{- $labels := dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels:
        {{- range $name, $value := merge (dict) $labels (default (dict) $v.podLabels) }}
        {{ quote $name }}: {{ quote $value }}
        {{- end }}
      annotations: {{ toJson $v.podAnnotations }}
    spec:
      serviceAccountName: {{ .Release.Name | quote }}
      automountServiceAccountToken: {{ not (empty (or $v.statefulset $v.loginRole)) }}
      enableServiceLinks: false
      # The first process of the pod then collects the children that a kubectl leaves behind.
      shareProcessNamespace: true
      imagePullSecrets: {{ toJson $v.imagePullSecrets }}
      nodeSelector: {{ toJson $v.nodeSelector }}
      tolerations: {{ toJson $v.tolerations }}
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
        {{- with $v.podSecurityContext }}{{ toYaml . | nindent 8 }}{{ end }}
      containers:
        - name: follow
          image: {{ required "Set image to the one that you have built from deploy/Dockerfile." $v.image | quote }}
          args:
            - snapshot
            - follow
            - --standby
            # Without a host, it listens on IPv6 and on IPv4, whichever the pod has.
            - --metrics=:9479
            {{- range include "raft-protect.recipients" . | fromJsonArray }}
            - {{ printf "--recipient=%v" . | quote }}
            {{- end }}
            {{- if eq (toString $v.noEncryption) "true" }}
            - --no-encryption
            {{- end }}
            {{- range $name, $value := $flags }}
            {{- if $value }}
            - {{ printf "--%s=%v" $name $value | quote }}
            {{- end }}
            {{- end }}
            {{- range $v.checks }}
            {{- /* Kubernetes would expand $(NAME), and turns $$ into $. */}}
            - {{ printf "--check=%v" . | replace "$" "$$" | quote }}
            {{- end }}
            {{- range $v.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- if values $env | compact }}
          env:
            {{- range $name, $value := $env }}
            {{- if $value }}
            - { name: {{ $name }}, value: {{ quote $value }} }
            {{- end }}
            {{- end }}
          {{- end }}
          {{- with $v.envSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          ports: [{ name: metrics, containerPort: 9479 }]
          # The pod is ready once the backup has worked, so that `helm install --wait` shows a mistake.
          readinessProbe:
            httpGet: { path: /ready, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson $v.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: scratch, mountPath: /tmp }
            {{- if $v.claim }}
            - { name: backups, mountPath: /backups }
            {{- end }}
            {{- range $name, $secret := $secrets }}
            {{- if $secret }}
            - { name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true }
            {{- end }}
            {{- end }}
      volumes:
        - { name: scratch, emptyDir: {} }
        {{- with $v.claim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
        {{- range $name, $secret := $secrets }}
        {{- if $secret }}
        - { name: {{ $name }}, secret: { secretName: {{ quote $secret }} } }
        {{- end }}
        {{- end }}
