# Checks that you can recover from your backup. Name a data directory or an archive of one. The drill works on a copy.
version: 1
scenario: backup-only
title: Recovery from last night's backup
backup: ./backup/n1.tar.gz
# Your own checks of the recovered cluster. RAFT_INSPECTOR_LAB holds the directory of its practice cluster.
checks:
  - test "$(raft-inspector kv get config/version --lab "$RAFT_INSPECTOR_LAB")" != ""
objectives:
  rtoMs: 120000
