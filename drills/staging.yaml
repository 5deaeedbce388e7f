# A staging cluster of your own: the leader stops under writes, and comes back. Run it with
#   raft-inspector drill run drills/staging.yaml --endpoint <host:port> --hook-stop <command> --hook-start <command>
version: 1
scenario: leader-stop
title: The leader of staging stops
load:
  # Operations per second for all clients together, on top of your cluster's own load.
  rate: 100
  minRate: 20
objectives:
  rpoLost: 0
  rpoDuplicated: 0
  # The time between the last write before the leader change and the first write after it.
  electionMs: 5000
environment: staging
