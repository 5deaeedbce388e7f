# The image that you have built from deploy/Dockerfile.
image: ''
imagePullSecrets: []

# Name either a StatefulSet, as [namespace/]name, or endpoints. Through endpoints, only snapshots are stored.
statefulset: ''
endpoints: []
# The Role allows the pods of the StatefulSet whose numbers are below this.
maxReplicas: 9

# s3://bucket/prefix, or a path below /backups if `claim` names a PersistentVolumeClaim.
repo: ''
claim: ''
# The public age key, or a list of them. A bucket needs it or noEncryption, unless loginRole shows that it is for Vault.
recipient:
# Lets a new repository in a bucket begin without encryption. Only Vault encrypts its data itself.
noEncryption: false

# By default, 24h beside a log, and 1h where no log can be read. There, it is how much a disaster can lose.
snapshotEvery: ''
# Required. The pod removes the backups that are older than this, such as 7d, 2w, 6mo or 1y. With '' and none of the next four, it removes none.
keepWithin:
# Also keeps the last snapshot of so many days, weeks, months and years of UTC. One of these can replace keepWithin.
keepDaily:
keepWeekly:
keepMonthly:
keepYearly:
# A rehearsal needs the server's program in the image, and the private age key in identitySecret.
rehearseEvery: ''
# Shell commands that each rehearsal runs against the restored copy. Their programs have to be in the image.
checks: []

# Vault: the role to log in to with the pod's service account, and where its auth method is mounted.
loginRole: ''
loginPath: kubernetes

# Secrets in the namespace of this release. The pod reads a mounted one again when it changes.
# Variables, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL or ETCDCTL_USER.
envSecret: ''
# It has the key `token`.
tokenSecret: ''
# The cluster's authority and a client certificate. It has the keys `ca.crt`, `tls.crt` and `tls.key`.
tlsSecret: ''
# The cluster's authority alone. It has the key `ca.crt`, which is preferred to that of tlsSecret.
caSecret: ''
# The private authority of the bucket's server. It has the key `ca.crt`, and is read only at the start.
bucketCaSecret: ''
# It has the key `key.txt`.
identitySecret: ''

# The proxy for the bucket, as http://host:port. Put one with a password into envSecret as HTTPS_PROXY, and set noProxy.
httpsProxy: ''
httpProxy: ''
# Hosts that are reached directly. If one of these three values is set, the API server of Kubernetes is added.
noProxy: []

extraArgs: []
# For example the role of the bucket, on EKS.
serviceAccountAnnotations: {}
podLabels: {}
podAnnotations:
  prometheus.io/scrape: 'true'
  prometheus.io/port: '9479'
# Any ids work. On OpenShift, which chooses them itself, set this to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
resources:
  requests: { cpu: 100m, memory: 256Mi }
nodeSelector: {}
tolerations: []
