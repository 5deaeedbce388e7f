{{- $v := .Values }}
{{- if eq (empty $v.statefulset) (empty $v.endpoints) }}{{ fail "Set either statefulset or endpoints." }}{{ end }}
{{- $repo := required "Set repo, for example to s3://backups/vault." $v.repo }}
{{- if not (or (hasPrefix "s3://" $repo) (and $v.claim (hasPrefix "/backups/" $repo))) }}
{{- fail "A repository inside the pod would end with it. Set repo to s3://bucket/prefix, or set claim and a repo below /backups/." }}
{{- end }}
{{- $flags := dict "repo" $repo "statefulset" $v.statefulset "endpoint" (join "," $v.endpoints) "recipient" $v.recipient }}
{{- $flags = merge $flags (dict "snapshot-every" $v.snapshotEvery "keep-within" $v.keepWithin "rehearse-every" $v.rehearseEvery) }}
{{- if $v.loginRole }}{{ $flags = merge $flags (dict "login-role" $v.loginRole "login-path" $v.loginPath) }}{{ end }}
{{- if $v.tokenSecret }}{{ $flags = set $flags "token-file" "/secrets/token/token" }}{{ end }}
{{- if $v.identitySecret }}{{ $flags = set $flags "identity" "/secrets/identity/key.txt" }}{{ end }}
{{- if $v.tlsSecret }}
{{- $flags = merge $flags (dict "cacert" "/secrets/tls/ca.crt" "cert" "/secrets/tls/tls.crt" "key" "/secrets/tls/tls.key") }}
{{- end }}
{{- $secrets := dict "token" $v.tokenSecret "tls" $v.tlsSecret "identity" $v.identitySecret }}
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
      labels: {{ toJson $labels }}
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
            - --metrics=0.0.0.0:9479
            {{- range $name, $value := $flags }}
            {{- if $value }}
            - {{ printf "--%s=%v" $name $value | quote }}
            {{- end }}
            {{- end }}
            {{- range $v.extraArgs }}
            - {{ quote . }}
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
