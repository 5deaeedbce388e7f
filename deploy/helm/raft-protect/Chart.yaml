apiVersion: v2
name: raft-protect
description: A continuous backup of etcd, Consul, Nomad or Vault, with raft-inspector
type: application
version: 0.6.0
appVersion: 0.6.0
