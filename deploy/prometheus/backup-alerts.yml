# Alerts for `raft-inspector snapshot follow --metrics`. See docs/guide/4-back-up.md. Scrape at least once a minute.
groups:
  - name: raft-backup
    rules:
      # The newest entry of an idle cluster is old although nothing is missing, so this looks at the lag. A shipper that
      # does not know the lag reports a huge one. The range bridges the restarts of a shipper.
      - alert: RaftBackupBehind
        expr: min by (repository) (min_over_time(raft_backup_lag_seconds[90s])) > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The backup in {{ $labels.repository }} is more than a minute behind'
          description: 'Read the log of raft-inspector snapshot follow.'

      - alert: RaftBackupShipperMissing
        expr: >-
          count by (repository) (last_over_time(raft_backup_active[7d]))
          unless count by (repository) (last_over_time(raft_backup_active[90s]))
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'No shipper for {{ $labels.repository }} answers'
          description: 'Start raft-inspector snapshot follow on a member.'

      # A shipper that fails at every start is never scraped. If you have several repositories, repeat this rule for
      # each of them, with raft_backup_active{repository="..."}.
      - alert: RaftBackupNeverSeen
        expr: absent_over_time(raft_backup_active[7d])
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'No shipper of a backup has been scraped'
          description: 'Check that raft-inspector snapshot follow runs with --metrics, and read its log.'
