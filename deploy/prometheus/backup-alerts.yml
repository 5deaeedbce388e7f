# Alerts for `raft-inspector snapshot follow --metrics`. See docs/reference/shipper.md. Scrape at least once a minute.
groups:
  - name: raft-backup
    rules:
      # The newest entry of an idle cluster is old although nothing is missing, so this looks at the lag. A shipper that
      # does not know the lag reports a huge one. The range bridges the restarts of a shipper.
      - alert: RaftBackupBehind
        expr: >-
          min by (repository) (min_over_time(raft_backup_lag_seconds[90s]) unless last_over_time(raft_backup_snapshots_only[90s]) == 1) > 60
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
          description: 'Start raft-inspector snapshot follow.'

      # A shipper that fails at every start is never scraped. If you have several repositories, repeat this rule for
      # each of them, with raft_backup_active{repository="..."}.
      - alert: RaftBackupNeverSeen
        expr: absent_over_time(raft_backup_active[7d])
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'No shipper of a backup has been scraped'
          description: 'Check that raft-inspector snapshot follow runs with --metrics, and read its log.'

      # Without a log, the backup is as old as the last snapshot.
      - alert: RaftBackupSnapshotsStopped
        expr: >-
          min by (repository) (raft_backup_lag_seconds and raft_backup_snapshots_only == 1)
          > max by (repository) (raft_backup_task_period_seconds{task="snapshot"})
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: 'The snapshots in {{ $labels.repository }} have stopped, and no log is shipped'
          description: 'Read the log of raft-inspector snapshot follow.'

      # The shipper replaces what is damaged within minutes, so this fires only if it cannot.
      - alert: RaftBackupDamaged
        expr: max by (repository) (raft_backup_newest_damaged) == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: 'The newest state in {{ $labels.repository }} cannot be restored'
          description: 'Read the log of raft-inspector snapshot follow, and run snapshot save --repo.'

      - alert: RaftBackupObjectsLost
        expr: max by (repository) (raft_backup_damaged_objects) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Objects in {{ $labels.repository }} are damaged or lost'
          description: 'Check the storage. raft-inspector snapshot list --repo shows what can still be restored.'

      - alert: RaftBackupNotReadBack
        expr: >-
          min by (repository) (time() - raft_backup_read_back_timestamp_seconds - (raft_backup_read_back_limit_seconds > 0)) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The backup in {{ $labels.repository }} was not read back in time, so damage may be unknown'
          description: 'Read the log of raft-inspector snapshot follow.'

      - alert: RaftBackupPartial
        expr: max by (repository) (raft_backup_partial) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The cluster holds data that is not in {{ $labels.repository }}, and its shipper would not start again'
          description: 'raft-inspector doctor --repo says which.'

      # The tasks are snapshot, prune and rehearsal.
      - alert: RaftBackupTaskFailed
        expr: min by (repository, task) (raft_backup_task_failed) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The last {{ $labels.task }} for {{ $labels.repository }} has failed'
          description: 'raft-inspector doctor --repo shows the reason.'

      - alert: RaftBackupTaskOverdue
        expr: >-
          time() - max by (repository, task) (raft_backup_task_success_timestamp_seconds)
          > max by (repository, task) (raft_backup_task_period_seconds)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'The {{ $labels.task }} for {{ $labels.repository }} is overdue'
          description: 'Read the log of raft-inspector snapshot follow.'

      - alert: RaftBackupTokenInDanger
        expr: raft_backup_token_in_danger == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The token of the backup in {{ $labels.repository }} has ended, or will soon'
          description: 'Put a new token into its file.'
