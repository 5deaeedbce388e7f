# A nightly snapshot of the etcd of a kubeadm control plane, kept on its host.
# Build the image yourself: Node, and `npm install -g ./raft-inspector-<version>.tgz` with the file that `npm pack` makes (docs/install.md).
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
                  umask 077
                  cd /backup
                  rm -f new.snap # of a run that failed
                  raft-inspector snapshot save -o new.snap
                  raft-inspector snapshot verify new.snap
                  mv new.snap "$(date -u +%Y-%m-%dT%H%M%SZ).snap"
                  # The newest 14, all of them verified.
                  ls -r ????-??-??T??????Z.snap | tail -n +15 | xargs -r rm --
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
