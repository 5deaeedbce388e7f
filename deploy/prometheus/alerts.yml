# Alerts for members of the embedded engine: see docs/engine/monitoring.md.
groups:
  - name: raft-inspector
    rules:
      - alert: RaftMemberDown
        expr: up{job=~".*raft.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer scrapes'
          description: 'Start the member; its last log line says why it ended. raft-inspector member list shows how many more may fail.'

      - alert: RaftNoLeader
        expr: raft_server_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.member }} of {{ $labels.cluster_id }} has no leader'
          description: 'Run raft-inspector doctor. Do not force a recovery while a majority can still come back.'

      - alert: RaftFrequentElections
        expr: max by (cluster_id) (increase(raft_server_leader_changes_seen_total[15m])) > 4
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The leader of {{ $labels.cluster_id }} keeps changing'
          description: 'Check the network, disks and event-loop delay. On hosts that stall, set timing: calm.'

      - alert: RaftMemberBehind
        expr: raft_server_peer_lag_entries > 1000 or raft_server_oldest_unapplied_age_seconds > 5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.peer $labels.member }} of {{ $labels.cluster_id }} is behind'
          description: 'See whether it catches up: raft-inspector member list --watch. If not, check its disk and its link to the leader.'

      - alert: RaftProposalsFailing
        expr: increase(raft_server_proposals_failed_total[2m]) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: 'Writes keep failing at {{ $labels.member }} of {{ $labels.cluster_id }}'
          description: 'They time out or are refused as overloaded. Run raft-inspector doctor.'

      - alert: RaftSlowDisk
        expr: histogram_quantile(0.99, rate(raft_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 6m
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.member }} of {{ $labels.cluster_id }} is slow'
          description: 'Run raft-inspector doctor host there. If it leads, move the leader: raft-inspector leader stepdown.'

      - alert: RaftCertificateExpiring
        expr: raft_server_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The certificate of {{ $labels.member }} of {{ $labels.cluster_id }} has less than 14 days left'
          description: 'Replace its certificate and key. The member reloads them, or logs why it cannot.'

      - alert: RaftDiskFilling
        expr: raft_disk_available_bytes / raft_disk_size_bytes < 0.1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'The disk of {{ $labels.member }} of {{ $labels.cluster_id }} is more than 90% full'
          description: 'Free space or grow the volume: a member stops when a write fails. Never delete its log or snapshots.'
