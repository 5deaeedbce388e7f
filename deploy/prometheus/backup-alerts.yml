# Alerts for `raft-inspector snapshot follow --metrics`. See docs/reference/alerts.md. Scrape at least once a minute.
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
          summary: 'No shipper for {{ $labels.repository }} answers. Type: raft-inspector doctor --repo {{ $labels.repository }}'
          description: 'Start its unit raft-protect@<name>, or its pod.'

      # It also finds a port at which another program answers. Adapt the selector if your job has another name.
      - alert: RaftBackupTargetDown
        expr: >-
          up{job=~"raft-(backup|protect).*"} unless on (job, instance) last_over_time(raft_backup_active[90s])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'No shipper answers at {{ $labels.instance }}. Type there: systemctl status --all "raft-protect@*"'
          description: 'If it runs, check its address for the metrics, and the firewall.'

      # The same for the pods of the chart, where their labels are mapped as in Prometheus' example for Kubernetes.
      - alert: RaftBackupPodDown
        expr: >-
          up{app_kubernetes_io_name="raft-protect"} unless on (job, instance) last_over_time(raft_backup_active[90s])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            The shipper at {{ $labels.instance }} does not answer.
            Type: kubectl logs --namespace {{ or $labels.namespace $labels.kubernetes_namespace }}
            deployment/{{ $labels.app_kubernetes_io_instance }}
          description: 'If there is no log, kubectl describe pod says why it does not start.'

      # An instance that fails at every start exports nothing, so another one on its machine reports it.
      - alert: RaftBackupUnitDown
        expr: max by (instance, unit) (last_over_time(raft_backup_unit_active[90s])) == 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.unit }} at {{ $labels.instance }} has not started. Type there: systemctl status {{ $labels.unit }}'
          description: 'If that cluster needs no backup any more, disable the unit.'

      # Nothing else knows of a shipper without a target on a machine of its own. To be told, repeat this rule for each
      # repository, with raft_backup_active{repository="..."}.
      - alert: RaftBackupNeverSeen
        expr: absent_over_time(raft_backup_active[7d])
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'No shipper of a backup has been scraped. Type on its host: systemctl status --all "raft-protect@*"'
          description: 'Check that raft-inspector snapshot follow has an address for its metrics, and read its log.'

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

  # The health of the clusters, as their shippers see it. Of several shippers, the best view counts.
  # If a member needs more than three minutes for a restart, lengthen each 3m here.
  - name: raft-cluster
    rules:
      # Each member has its own timer, so that a rolling restart does not add up.
      - alert: RaftClusterVoterDown
        expr: max by (repository, flags, name) (raft_inspector_member_up{repository!="", role="voter"}) == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: 'The voter {{ $labels.name }} is down. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'It names the cause, and the command that repairs it.'

      # A rolling restart of three voters has no margin from its beginning to its end. So this needs one voter that
      # stays down, or only two voters. A cluster of one has no margin to lose.
      - alert: RaftClusterMarginLost
        expr: >-
          max by (repository, flags) (raft_inspector_failures_tolerated{repository!=""} and raft_inspector_voters{repository!=""} > 1) == 0
          and on (repository, flags) (
            max by (repository, flags, name) (max_over_time(raft_inspector_member_up{repository!="", role="voter"}[3m])) == 0
            or max by (repository, flags) (max_over_time(raft_inspector_voters{repository!=""}[3m])) == 2
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'No further voter may fail. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'The cluster of {{ $labels.repository }} stops with the next failure. Bring a voter back, or add one.'

      # Autopilot removes a dead server of Consul or Nomad, which is then no voter that is down. After a planned
      # removal, this ends within half a day.
      - alert: RaftClusterVoterRemoved
        expr: >-
          max by (repository, flags) (raft_inspector_voters{repository!=""})
          < max by (repository, flags) (quantile_over_time(0.5, raft_inspector_voters{repository!=""}[1d]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The cluster has fewer voters than usual, now {{ $value }}. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'If you have removed a member of the cluster of {{ $labels.repository }} on purpose, silence this.'

      - alert: RaftClusterNoLeader
        expr: max by (repository, flags) (raft_inspector_has_leader{repository!=""}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'The cluster has no leader. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'Do not force a recovery while a majority can still come back.'

      # The shipper exports this only while it cannot list the members.
      - alert: RaftClusterServerDown
        expr: max by (repository, flags, server) (raft_inspector_server_up{repository!=""}) == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: 'The server {{ $labels.server }} does not serve. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'It names the cause, and the command that repairs it.'

      - alert: RaftClusterHealthUnknown
        expr: max by (repository, flags) (last_over_time(raft_inspector_health_known{repository!=""}[90s])) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The shipper cannot see the voters. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'The cluster of {{ $labels.repository }} is down, or the log of the shipper names a right that its token lacks.'

      # doctor warns at the same limits as these two.
      - alert: RaftClusterCertificateExpiring
        expr: >-
          min by (repository, flags) (raft_inspector_certificate_expiry_timestamp_seconds{repository!=""}) - time() < 30 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            A certificate {{ if gt $value 0.0 }}expires in {{ humanizeDuration $value }}{{ else }}has expired{{ end }}.
            Type: raft-inspector doctor {{ $labels.flags }}
          description: 'Renew it, and restart the member if it still shows the old one.'

      - alert: RaftClusterDatabaseNearQuota
        expr: >-
          max by (repository, flags) (raft_inspector_member_database_bytes{repository!=""} / raft_inspector_member_database_quota_bytes{repository!=""})
          >= 0.7
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A database is at {{ humanizePercentage $value }} of its quota. Type: raft-inspector doctor {{ $labels.flags }}'
          description: 'A full database refuses writes. doctor shows the steps that free space.'
