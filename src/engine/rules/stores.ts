import type { Section } from './section.ts';

export const ETCD = {
  title: 'Planning for etcd',
  rules: {
    'already-alone': {
      cause: 'The member is already a cluster of one.',
      remedy: 'Start it, or plan with `--new-cluster-id new` or `--bump-revision`.',
    },
    'wal-apart': {
      cause: 'The write-ahead log is outside the data directory. Usually `no-data-directory` reports this first.',
      remedy: 'Copy the data, copy the log into its `member/wal`, and plan on that copy.',
    },
    'db-unusable': {
      cause: 'There is no intact database, and the log does not reach back to entry 1.',
      remedy: 'Use another source, or `snapshot restore`.',
    },
    'record-too-large': {
      cause: 'An entry that the database has not applied is too large for etcd 3.4 and older to read back.',
      remedy: 'Start the member once with etcd 3.5.5 or later, or use `--in-doubt drop`.',
    },
    'db-layout': {
      cause:
        "The database's root bucket, or a bucket that must be written, is larger than etcd makes it. `snapshot restore` " +
        'checks this too.',
      remedy: 'Use another source or snapshot.',
    },
    'identity-unknown': {
      cause: 'The log is missing, and nothing else shows which member this is.',
      remedy: 'Give `--id <label>=<hex id>`.',
    },
    'address-unknown': {
      cause: 'The files do not contain the peer address of this member.',
      remedy: 'Give `--self-address https://<host>:2380`.',
    },
    'bad-address': {
      cause: '`--self-address` is not a peer URL.',
      remedy: 'Include the scheme and the port.',
    },
    'bump-without-revision': {
      cause: 'The revision must be raised, but the current revision is unknown.',
      remedy: 'Give `--bump-revision 0`, and restart every client afterwards.',
    },
    'bump-out-of-range': {
      cause: 'The revision cannot be raised by that much.',
      remedy: 'Give a number such as 1000000000.',
    },
  },
} satisfies Section;

export const HASHICORP = {
  title: 'Planning for Consul, Nomad, Vault, rqlite and hashicorp/raft',
  rules: {
    'server-id-unknown': {
      cause: 'Nothing in the directory shows which server it belongs to.',
      remedy: 'Give `--id <label>=<server id>`.',
    },
    'server-id-not-in-configuration': {
      cause: 'The newest configuration has no server with this id.',
      remedy: 'Correct `--id`.',
    },
    'address-invalid': {
      cause: "The server's address cannot be used.",
      remedy: 'Give `--self-address <host:port>` with the Raft port.',
    },
    'addresses-incomplete': {
      cause: '`--new-address` leaves out a voter.',
      remedy: 'Give an address for each voter that the message names.',
    },
    'addresses-in-sealed-segment': {
      cause: 'The configuration is stored in a part of the log that cannot be changed.',
      remedy: 'Recover one server with `--self-address`, and let the others join it.',
    },
    'raft-protocol-unknown': {
      cause: 'The server ids are addresses, so new addresses need the older Raft protocol.',
      remedy: 'Give `--raft-protocol 2`, or recover a single server.',
    },
    'no-cluster-id': {
      cause: 'You gave `--new-cluster-id new`, but these stores have no cluster id.',
      remedy: 'Leave out the flag. Keep the old members from starting, and move their data aside.',
    },
    'no-revision': {
      cause: 'You gave `--bump-revision`, but these stores have no revisions.',
      remedy: 'Leave out the flag.',
    },
    'two-stores': {
      cause: 'The directory has stores of both formats, and the server does not start with both.',
      remedy: 'Move away the store that the server did not use last.',
    },
    'peers-json-present': {
      cause: 'The directory has a recovery file, so another recovery has been started.',
      remedy: 'Find out who put it there, then move it away.',
    },
    'gossip-files-refused': {
      cause: 'Consul or Nomad would not start because of a file next to its log. The message names the file.',
      remedy: 'Correct the file or move it away, as the hint says.',
    },
    'keystore-refused': {
      cause: "A key file in Nomad's `keystore` is damaged, so Nomad would not start.",
      remedy: 'Copy the file from another server or from a backup.',
    },
    'migration-in-progress': {
      cause: 'Nomad was migrating the store to another format.',
      remedy: 'Finish or undo the migration.',
    },
    'drop-not-possible': {
      cause:
        'You gave `--in-doubt drop`, but the server commits its whole log, and the log cannot be cut without ' +
        'changing the file.',
      remedy: 'Use `--in-doubt keep`.',
    },
    'no-snapshot': {
      cause: 'There are snapshots, but none can be restored or none has a valid checksum.',
      remedy: 'Use another source.',
    },
    'commands-after-snapshot': {
      cause: 'Only the snapshot would be kept, but it is followed by commands, or by entries that may be commands.',
      remedy: 'Use another source. If the entries cannot be read, use `--in-doubt drop`.',
    },
    'snapshots-outside': {
      cause: 'The snapshots are stored next to the directory. Usually `no-data-directory` reports this first.',
      remedy: 'Name the directory that contains both.',
    },
    'log-incomplete': {
      cause: 'The log cannot be copied because it has a gap, damage or a decreasing term.',
      remedy: 'Use another source. `recover compare` shows which entries each member has.',
    },
    'keep-to-outside': {
      cause: 'The log does not contain the last entry that the plan would keep.',
      remedy: 'Use `--in-doubt keep`, or another source.',
    },
    'nothing-kept': {
      cause: 'No entry is known to be committed, and there is no snapshot.',
      remedy: 'Use `--in-doubt keep`.',
    },
    'application-codec': {
      cause: 'The application encodes the log itself, so no other program can write an entry.',
      remedy: 'Recover the member with that application.',
    },
    'bucket-unreadable': {
      cause: 'Apply cannot read a page of the store that it has to copy.',
      remedy: 'Plan again with another `--source`.',
    },
  },
} satisfies Section;

export const EMBEDDED = {
  title: 'Planning for the embedded engine',
  rules: {
    'identity-lost': {
      cause: 'The directory does not show which member it belongs to.',
      remedy: 'Use another source.',
    },
    'no-address': {
      cause: "The member's address is unknown, or is not of the form `host:port`.",
      remedy: 'Give `--self-address <host:port>`, or `--address` for `snapshot restore`.',
    },
    'bump-revision': {
      cause: 'You gave `--bump-revision`, but the new generation already keeps old clients out.',
      remedy: 'Leave out the flag.',
    },
    'old-generation': {
      cause: 'The new generation does not follow the generation of the store or snapshot.',
      remedy: 'Plan again. If the new plan is refused too, report a bug.',
    },
    'term-too-low': {
      cause: 'The new term is not higher than the term of the store or snapshot.',
      remedy: 'Plan again. If the new plan is refused too, report a bug.',
    },
    'tail-out-of-reach': {
      cause: 'The log cannot end at the entry that the plan names.',
      remedy: 'Plan again.',
    },
  },
} satisfies Section;
