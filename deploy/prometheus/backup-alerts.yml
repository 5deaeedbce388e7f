# Alerts for `raft-inspector snapshot follow --metrics`. See docs/getting-data-back.md.
groups:
  - name: raft-backup
    rules:
      # The newest entry of an idle cluster is old although nothing is missing, so this looks at the lag.
      - alert: RaftBackupBehind
        expr: min by (repository) (raft_backup_lag_seconds) > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The backup in {{ $labels.repository }} is more than a minute behind'
          description: 'Read the log of raft-inspector snapshot follow.'

      - alert: RaftBackupShipperMissing
        expr: count by (repository) (last_over_time(raft_backup_active[7d])) unless count by (repository) (raft_backup_active)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'No shipper for {{ $labels.repository }} answers'
          description: 'Start raft-inspector snapshot follow on a member.'
