import type { Section } from './section.ts';

export const REPLAYING = {
  title: 'Replaying a log, and putting keys back',
  rules: {
    'other-history': {
      cause: 'The sources belong to different clusters, or to one cluster before and after a restore.',
      remedy: 'Leave out the source that the message names, or use a snapshot from after the restore.',
    },
    'history-unproven': {
      cause: 'Nothing shows that the log continues the snapshot. It may be from before or after a restore.',
      remedy: 'Use the snapshot alone, or add the data of a member whose log reaches back to it.',
      overrideNote: 'if the cluster was not restored or set up again in between',
    },
    'transaction-in-doubt': {
      cause:
        'A transaction of Vault began before the snapshot, and a replay may apply it although the cluster rejected it.',
      remedy: 'Use another snapshot, or this one alone.',
    },
    'namespace-terminating': {
      cause: 'The namespace is still being deleted, so Kubernetes would delete what is put back into it.',
      remedy: 'Wait until it is gone.',
    },
    'no-recipient': {
      cause:
        '`kv restore --overwrite` would replace a secret, a variable or a job that the cluster does not keep as an earlier version, and the journal may not hold it in the clear.',
      remedy: 'Give a public age key with `--recipient`. The undo then takes `--identity`.',
    },
    'token-not-in-backup': {
      cause: 'The copy of Vault does not accept the token, which is newer than the backup or has expired.',
      remedy:
        'Name an older token with `--copy-token-file`, or let `--unseal-command` log in to the copy and write that file.',
    },
    'later-version': {
      cause:
        'A secret of Vault has a deleted version that the backup lacks, and `max_versions` is 1, so `kv restore` would destroy that version.',
      remedy: 'Bring it back with `vault kv undelete`, or give it up with `vault kv destroy`.',
    },
    'job-rejected': {
      cause:
        'Nomad would not register the job from the backup, for example because its node pool is gone, or the job was dispatched.',
      remedy: 'Create what it lacks, or read the job with `snapshot rehearse --shell` and change it.',
    },
    'log-gap': {
      cause:
        'An entry between the snapshot and the target is missing or damaged in every source, or the target is in a period that the repository does not cover.',
      remedy: 'Add the data of another member, use a later snapshot, or stop before the gap with `--until`.',
    },
    'snapshot-too-late': {
      cause: 'The snapshot already holds entries after the target.',
      remedy: 'Use an earlier snapshot.',
    },
    'no-times': {
      cause: 'Nothing in the sources shows which entries were written before the time in `--before`.',
      remedy: 'Find the entry with `inspect history`, and give the one before it with `--until`.',
    },
    'clock-in-doubt': {
      cause:
        "The entry that `--before` means depends on a time that is in doubt: the clock of the backup disagreed with the servers', or the times of the log fall.",
      remedy: 'Give one of the entries that the message names, or one between them, with `--until`.',
    },
    rewound: {
      cause:
        'The cluster was rewound, and no snapshot has been stored since, so the newest state of the repository holds what the rewind has discarded.',
      remedy: 'Give one of the two entries that the message names with `--until`.',
    },
    'no-server': {
      cause: "etcd's log is applied by an etcd of the minor version that wrote it, and none was found.",
      remedy: 'Name one with `--binary` or `ETCD_BINARY`.',
    },
    'version-changed': {
      cause: 'The cluster was upgraded to another minor version between the snapshot and the target.',
      remedy: 'Use a snapshot from after the upgrade, or stop before it with `--until`.',
    },
    'unseal-keys-changed': {
      cause:
        'The replay ends inside a change of the unseal keys, or the effect of an entry before that change is not known.',
      remedy: 'Use a snapshot from after the change, or stop before it with `--until`.',
    },
    'forced-recovery': {
      cause:
        'The log crosses a forced recovery, or an entry that cannot be decoded and may be one. If that raised the revision, later transactions would replay wrongly.',
      remedy: 'Use a snapshot from after the recovery, or stop before it with `--until`.',
      overrideNote: 'if the revision was not raised',
    },
  },
} as const satisfies Section;

export const REPOSITORY = {
  title: 'The backup repository',
  rules: {
    'other-cluster': {
      cause:
        'The repository, or the journal of `kv restore`, belongs to another cluster. A cluster that does not continue the backups counts as another one, unless a record or its content shows that it comes from them.',
      remedy: 'Check the endpoint. Give each cluster a repository of its own.',
      overrideNote: 'if this cluster has replaced the old one, or was restored by other means',
    },
    'unencrypted-bucket': {
      cause:
        'A new repository in a bucket would hold the secrets of the cluster in the clear. Vault is exempt, because its data is sealed.',
      remedy: 'Give a public age key with `--recipient`, or add `--no-encryption`.',
    },
    'repository-encrypted': {
      cause: '`--no-encryption` was given for a repository that holds encrypted backups.',
      remedy: 'Leave the flag out, or begin another repository.',
    },
    'repository-missing': {
      cause: 'This machine has stored backups in that place before, and it is now empty or holds another repository.',
      remedy: 'Mount the volume, or put the backups back.',
      overrideNote: 'if they were removed on purpose',
    },
    'repository-unreadable': {
      cause: '`recover run` cannot read the repository of its profile, which may hold writes that the hosts lack.',
      remedy: 'Make the repository readable. To recover from the hosts alone, add `--no-repo`.',
    },
    'partial-backup': {
      cause: "The cluster holds data that no backup contains, such as keys of etcd's v2 API.",
      remedy: 'Move that data to the v3 store, and remove it from the v2 store.',
      overrideNote: 'if that data may be lost',
    },
    'shipper-running': {
      cause: 'Another `snapshot follow` is writing to the repository.',
      remedy: 'Stop it, or add `--standby` to take over when it fails.',
    },
    'wrong-key': {
      cause: 'The backup, or the journal of `kv restore`, is encrypted, and no identity that opens it was given.',
      remedy: 'Name the file with the private key in `--identity`.',
    },
    'no-good-backup': {
      cause:
        'No snapshot in the repository is intact, so `snapshot prune` deletes nothing. For a restore, none leads to the target.',
      remedy: 'Take a new one with `snapshot save --repo`.',
    },
  },
} as const satisfies Section;
