# The quarterly drill: three members lose their majority permanently, and come back from the survivor's disk.
# Run it with: raft-inspector drill run drills/quorum-loss.yaml --output results
version: 1
scenario: quorum-loss-3
title: Loss of the majority, three members
# native: the embedded engine. etcd: real etcd servers, from PATH or ETCD_BINARY.
engine: native
nodes: 3
timing: fast
load:
  clients: 8
  rate: 300
  valueBytes: 64
  warmupMs: 2000
# How the majority is lost: one-by-one (the cluster keeps working until the last loss) or at-once.
kill: one-by-one
# When clients return: after-check (once the recovered member is verified) or after-grow (once all members are back).
reopen: after-check
checks: []
objectives:
  rtoMs: 60000
  rpoLost: 0
  rpoDuplicated: 0
  electionMs: 1000
service: null
environment: pre-production
controls: []
followUps: []
