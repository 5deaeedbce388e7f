import type { Section } from './section.ts';

export const MEMBERSHIP = {
  title: 'Changing the membership',
  note: "These are the cluster's own rules, so none of them can be lifted.",
  rules: {
    'no-leader': {
      cause:
        'The cluster has no leader. If a majority may be running, the command first waits about 10 seconds for an election, or half of its timeout if that is less. `leader stepdown` checks this too.',
      remedy: 'Run `member list` to see which members answer. If the majority is lost, see `recover --help`.',
    },
    'unknown-member': {
      cause: 'No member has this id.',
      remedy: 'Look up the id with `member list`.',
    },
    'id-reused': {
      cause: 'The id was used before. `snapshot restore --id` checks this too.',
      remedy: 'Use a new id and an empty directory.',
    },
    'name-in-use': {
      cause: 'Another etcd member has this name.',
      remedy: 'Choose another name, or remove that member first.',
    },
    'address-in-use': {
      cause: 'Another member has this address. For `node start` and `lab start`, another process is listening on it.',
      remedy: 'Choose another address, or stop that process.',
    },
    'change-pending': {
      cause: 'Another membership change is not committed yet.',
      remedy: 'Wait until `member list` shows no pending change.',
    },
    'configuration-moved': {
      cause: 'The membership changed in the meantime.',
      remedy: 'Check `member list`, then decide again.',
    },
    'already-voter': {
      cause: 'The member is already a voter.',
      remedy: 'There is nothing to do.',
    },
    'other-machine': {
      cause: 'The learner runs a different state machine than the cluster.',
      remedy: 'Stop it, and replace it with `member replace`.',
    },
    'learner-lagging': {
      cause: 'The learner is too far behind to become a voter.',
      remedy: 'Wait for it with `member wait <id>`.',
    },
    'learner-unsupported': {
      cause: 'A member runs etcd older than 3.4, which has no learners.',
      remedy: "Use the cluster's own tools.",
    },
    'too-many-learners': {
      cause: 'The cluster already has as many learners as etcd allows.',
      remedy: 'Promote or remove the other learner first.',
    },
    'member-up': {
      cause: 'You ran `member remove --if-down`, and the member is up again.',
      remedy: 'There is nothing to do, because the member needs no replacement.',
    },
    'margin-lost': {
      cause:
        'After the next step, too few voters would be up to form a majority. A member counts as down while the ' +
        'restart command of an interrupted upgrade may still be running.',
      remedy: 'Start the voters that are down first, or wait until that command has ended.',
    },
    'change-running': {
      cause: 'Another command is changing this cluster. The message names who runs it, and since when.',
      remedy: 'Wait until that command has ended. The lock of one that was killed ends after 15 seconds.',
    },
    'no-lock': {
      cause:
        'An upgrade or a drill can lock neither the hosts nor a key of the cluster, so another one could stop a second voter.',
      remedy:
        'Name the hosts, or use credentials that may write the key `raft-inspector/upgrade`. Lift the rule if nothing else changes the cluster meanwhile.',
    },
    'last-voter': {
      cause: 'The member is the only voter.',
      remedy: 'Add and promote another member first.',
    },
    'bad-change': {
      cause: 'The id, name or address is not valid.',
      remedy: 'Correct it.',
    },
  },
} satisfies Section;

export const LEADERSHIP = {
  title: 'Transferring the leadership',
  rules: {
    'transfer-target': {
      cause: 'The target is a learner, is down or is not a voter, or no other voter is up.',
      remedy: 'Name a voter that is up.',
    },
    'target-lagging': {
      cause: 'The target is further behind than `--max-lag` allows.',
      remedy: 'Wait, or raise `--max-lag`.',
    },
    'transfer-timeout': {
      cause: 'The voter did not take over in time.',
      remedy: 'Check `leader show`, then run the command again.',
    },
  },
} satisfies Section;

export const REQUESTS = {
  title: 'Requests to a running cluster',
  rules: {
    'mixed-clusters': {
      cause: 'The endpoints belong to different clusters.',
      remedy: 'Run `doctor` to see what each one holds, then name the endpoints of one cluster.',
    },
    'wrong-lineage': {
      cause:
        'The endpoint belongs to another cluster, or to another generation or ' +
        '[lineage](engine/operations.md#generations-and-lineages) of this one.',
      remedy: 'Name the endpoints of the current members.',
    },
    'not-authorized': {
      cause: 'The cluster does not accept the certificate or the user, or S3 does not accept the credentials.',
      remedy:
        'Check `--cacert`, `--cert` and `--key`. For etcd, also check `ETCDCTL_USER`. For S3, check the policy of the bucket.',
    },
    'no-space': {
      cause:
        'For `doctor --execute`, a disk has no room for the copy of the database that a defragmentation writes, or holds the copy of a failed one.',
      remedy: 'Free some space, for example with `recover clean`, or delete that copy with the printed command.',
      overrideNote: 'only if the keys fit without their history',
    },
    'room-unknown': {
      cause:
        'A defragmentation writes a copy of the database, and the free space on the disk of a member was not seen.',
      remedy: 'Name every member with `--host`, `--statefulset` or `--container`.',
    },
    'request-too-large': {
      cause: 'etcd does not accept a value of this size.',
      remedy: "Store the value elsewhere, or raise the members' `--max-request-bytes`.",
    },
    'not-supported': {
      cause: 'The endpoint does not speak the etcd v3 API, or this product or version does not support the request.',
      remedy: 'Check that the endpoint is the client port. The message names the version that supports it.',
    },
    'ran-before': {
      cause: '`member add` names an etcd voter that is down, which could not start with an empty directory.',
      remedy: 'Start it with its data, or replace it under the same name with `member replace`.',
    },
    'member-down': {
      cause: 'etcd accepts no new member while another member is down.',
      remedy: 'Start that member, or replace it with `member replace`.',
    },
    'still-running': {
      cause: '`member remove` names a Consul or Nomad server that is running and would rejoin.',
      remedy: 'Shut it down permanently first.',
    },
    'not-leader': {
      cause: 'The member is a Vault standby, and the active node that it names cannot be reached or verified.',
      remedy: 'Name the active node with `--endpoint`.',
    },
    removed: {
      cause: 'The member was removed from its cluster.',
      remedy: 'Use another endpoint.',
    },
    'storage-failed': {
      cause: 'The member cannot use its disk.',
      remedy: 'Read its log to find out why.',
    },
    corrupt: {
      cause: 'The etcd members hold different data, and the cluster has stopped accepting writes.',
      remedy: 'Compare their data directories with `inspect fsck`.',
    },
    'too-stale': {
      cause: "The member's last contact with its leader is older than `--max-staleness`.",
      remedy: 'Raise `--max-staleness`, or choose another `--consistency`.',
    },
    'no-sessions': {
      cause: 'The members do not support client sessions yet.',
      remedy: 'Upgrade every member, then run `upgrade enable`.',
    },
    'behind-token': {
      cause: 'The member has older data than this session has already seen.',
      remedy: 'Use another member.',
    },
    compacted: {
      cause: 'The history at that revision is no longer kept.',
      remedy: 'Read the current values, then watch without `--from-revision`.',
    },
    'future-revision': {
      cause: 'The member has not reached that revision yet.',
      remedy: 'Wait, or use another member.',
    },
  },
} satisfies Section;
