# Three members of the embedded engine. You supply:
# - an image with sh, Node and raft-inspector on its PATH;
# - the Secret raft-tls with ca.crt, raft-0.crt, raft-0.key and so on (docs/engine/certificates.md).
#
# A member that lost its disk must not come back empty under its old id, so volumes are initialised only on request:
#   kubectl create configmap raft-first-start --from-literal=allowed=yes
#   kubectl apply -f statefulset.yaml && kubectl rollout status statefulset/raft
#   kubectl delete configmap raft-first-start
apiVersion: v1
kind: ConfigMap
metadata: { name: raft }
data:
  member.yaml: |
    clusterId: raft
    member: hostname
    dataDir: /raft/volume/data
    listen: 0.0.0.0:7000
    initialMembers: { dns: { service: raft, name: raft, port: 7000, replicas: 3 } }
    tls: { ca: /raft/secret/ca.crt, cert: /raft/own/member.crt, key: /raft/own/member.key }
    timing: calm
    metrics: { listen: 0.0.0.0:7100 }
---
apiVersion: v1
kind: Service
metadata: { name: raft }
spec:
  clusterIP: None
  # Members have to find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: raft }
  ports:
    - { name: raft, port: 7000 }
    - { name: metrics, port: 7100 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: raft }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: raft } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: raft }
spec:
  serviceName: raft
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector: { matchLabels: { app: raft } }
  template:
    metadata:
      labels: { app: raft }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: raft } } }
      containers:
        - name: member
          image: raft-inspector:0.6.0
          command:
            - sh
            - -ec
            - |
              # Use links, because a subPath mount would never see a renewed certificate.
              for ending in crt key; do ln -sf "/raft/secret/$POD.$ending" "/raft/own/member.$ending"; done
              if [ "$FIRST_START" = yes ] && [ ! -e /raft/volume/data ]; then
                raft-inspector node init --config /raft/config/member.yaml
              fi
              exec raft-inspector node start --config /raft/config/member.yaml
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: FIRST_START, valueFrom: { configMapKeyRef: { name: raft-first-start, key: allowed, optional: true } } }
          ports:
            - { name: raft, containerPort: 7000 }
            - { name: metrics, containerPort: 7100 }
          startupProbe: { tcpSocket: { port: raft }, periodSeconds: 5, failureThreshold: 120 }
          livenessProbe: { httpGet: { path: /livez, port: metrics }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: metrics }, periodSeconds: 2 }
          # No CPU limit: a throttled leader misses its heartbeats.
          resources: { requests: { cpu: 500m, memory: 1Gi } }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: volume, mountPath: /raft/volume }
            - { name: config, mountPath: /raft/config }
            - { name: secret, mountPath: /raft/secret }
            - { name: own, mountPath: /raft/own }
      volumes:
        - { name: config, configMap: { name: raft } }
        - { name: secret, secret: { secretName: raft-tls } }
        - { name: own, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: volume }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
