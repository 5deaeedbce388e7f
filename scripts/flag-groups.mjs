// The flags that docs/commands.md describes once. A group takes the text of its flags from one command. Another command
// has such a flag only if its text is the same, and any other flag is described with its command. No two groups may
// have the same flag with the same text.

/** Each row has the name of a group, a command that takes all of it, and its flags. */
export const FLAG_GROUPS = [
  ['hosts', 'member add', 'host container statefulset context kubeconfig helper-image from'],
  ['cluster', 'member add', 'endpoint profile cluster-kind region cacert cert key tls-server-name token-file'],
  ['service', 'recover run', 'service-stop service-start'],
  ['change', 'recover run', 'execute confirm'],
  ['case', 'recover plan', 'case'],
  ['data', 'inspect member', 'from wal-dir'],
  ['repository', 'recover run', 'repo identity timeline'],
  ['storing', 'snapshot save', 'recipient no-encryption scratch'],
  [
    'retention',
    'snapshot prune',
    'keep keep-within keep-daily keep-weekly keep-monthly keep-yearly remove-unexplained',
  ],
  ['age', 'snapshot verify', 'require-recorded-age'],
  ['replay', 'recover run', 'before until'],
  ['scratch', 'snapshot restore', 'scratch'],
  ['rehearsal', 'snapshot rehearse', 'binary scratch token-file unseal-command unseal-by-hand'],
  ['unsealing', 'recover run', 'unseal-command'],
  [
    'facts',
    'recover pick',
    'acked allow-learner allow-removed attest cluster-id dead id restored seen-commit seen-revision voters',
  ],
  [
    'planning',
    'recover plan',
    'source self-address new-address target-members in-doubt bump-revision new-cluster-id raft-protocol endpoint',
  ],
  ['hooks', 'upgrade run', 'hook-prepare hook-restart'],
  ['upgrading', 'upgrade run', 'snapshot check soak'],
  ['waiting', 'upgrade run', 'restart-timeout time-limit'],
  ['practice', 'member list', 'lab'],
  ['directory', 'lab status', 'dir'],
  ['encryption', 'recover run', 'encryption-key-file encryption-key-command'],
  ['authority', 'recover run', 'ca-key'],
  ['machine', 'recover run', 'machine-module'],
  ['benchmark', 'bench write', 'members against scratch output baseline tolerance'],
  ['load', 'bench write', 'runs duration clients rate size max-p99 min-rate'],
];
