# A nightly snapshot of the etcd of a kubeadm control plane, kept in a repository on its host.
# Build the image yourself: Node, and `npm install -g ./raft-inspector-<version>.tgz` with the file that `npm pack` makes (docs/guide/1-install.md).
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup
  namespace: kube-system
spec:
  schedule: '30 2 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          hostNetwork: true
          nodeSelector: { node-role.kubernetes.io/control-plane: '' }
          tolerations: [{ key: node-role.kubernetes.io/control-plane, effect: NoSchedule }]
          containers:
            - name: backup
              image: registry.example.com/raft-inspector:latest
              command: [/bin/sh, -c]
              args:
                - |
                  set -eu
                  raft-inspector snapshot save --repo /backup
                  raft-inspector snapshot prune --repo /backup --keep 14 --execute
              env:
                - { name: ETCDCTL_ENDPOINTS, value: 'https://127.0.0.1:2379' }
                - { name: ETCDCTL_CACERT, value: /pki/ca.crt }
                - { name: ETCDCTL_CERT, value: /pki/healthcheck-client.crt }
                - { name: ETCDCTL_KEY, value: /pki/healthcheck-client.key }
              volumeMounts:
                - { name: pki, mountPath: /pki, readOnly: true }
                - { name: backup, mountPath: /backup }
          volumes:
            - { name: pki, hostPath: { path: /etc/kubernetes/pki/etcd, type: Directory } }
            - { name: backup, hostPath: { path: /var/backups/etcd, type: DirectoryOrCreate } }
