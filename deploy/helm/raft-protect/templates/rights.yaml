apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  annotations: {{ toJson .Values.serviceAccountAnnotations }}
{{- if .Values.statefulset }}
{{- $name := base .Values.statefulset }}
{{- $namespace := contains "/" .Values.statefulset | ternary (dir .Values.statefulset) .Release.Namespace }}
{{- $pods := list }}
{{- range until (int .Values.maxReplicas) }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ $namespace | quote }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name | quote }}]
    verbs: [get]
  - apiGroups: ['']
    resources: [pods]
    resourceNames: {{ toJson $pods }}
    verbs: [get]
  # The log is read in the server's container, and the API is reached through a forwarded port.
  - apiGroups: ['']
    resources: [pods/exec, pods/portforward]
    resourceNames: {{ toJson $pods }}
    verbs: [get, create]
  # The servers' settings say where the data is.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ $namespace | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .Release.Name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ .Release.Name | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
