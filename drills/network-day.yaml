# Several network faults on five members: slow links, lost messages, a leader that is cut off,
# and a follower that comes and goes.
version: 1
scenario: faults
title: A bad day of the network
nodes: 5
timing: calm
load:
  clients: 16
  rate: 300
faults:
  - preset: delay-200-50
    atMs: 0
    forMs: 5000
  - preset: loss-30
    atMs: 6000
    forMs: 5000
  - kind: disconnect
    target: leader
    atMs: 12000
    forMs: 6000
  - preset: flapping
    atMs: 20000
    forMs: 6000
objectives:
  rpoLost: 0
  rpoDuplicated: 0
  electionMs: 10000
