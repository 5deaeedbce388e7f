// What Consul, Nomad and Vault have in common, which is mostly their Raft library.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import {
  decisive,
  election,
  fatal,
  fault,
  general,
  type KnownMessage,
  lasting,
  leaderless,
  type LogRules,
  ofClient,
  outsider,
  peerDown,
  slow,
} from '../../../model/troubles.ts';
import * as own from '../causes.ts';

const NO_MAJORITY = [causes.MAJORITY_LOST, causes.ADDRESS_CHANGED, causes.CUT_OFF] as const;

const DATA: readonly KnownMessage[] = [
  fatal('failed to parse peers.json', causes.RECOVERY_LEFTOVER),
  fatal('refused to recover cluster with no initial state', causes.RECOVERY_LEFTOVER, causes.NOT_MOUNTED),

  general(fatal('recovery failed', causes.RECOVERY_LEFTOVER, causes.DATA_DAMAGED)),
  fatal('failed to load any existing snapshots', causes.START_FAILED, causes.WRONG_VERSION, causes.DATA_DAMAGED),
  general(fatal('raft: failed to restore snapshot…EOF', causes.DATA_DAMAGED, causes.WRONG_VERSION)),
  general(fatal('failed to get last log', causes.DATA_DAMAGED, logged.DISK_ERROR)),
  general(fatal('panic: log not found', causes.DATA_DAMAGED, causes.WRONG_VERSION)),
  fatal('snapshot…CRC checksum failed', causes.DATA_DAMAGED),
  fatal('snapshot…CRC mismatch', causes.DATA_DAMAGED),
  fatal('failed to create fsm: invalid argument', logged.UNFIT_FILE_SYSTEM),
  fatal('failed to create fsm: timeout', causes.DATA_LOCKED),
  fatal('WAL is corrupt', causes.DATA_DAMAGED),
  fault('log checksum verification failed', causes.DIVERGED, logged.DISK_ERROR),
  fatal('Failed to start Raft: timeout', causes.DATA_LOCKED),
  fatal('Failed to start Raft: checksum error', causes.DATA_DAMAGED),
  fatal('Failed to start Raft: invalid argument', logged.UNFIT_FILE_SYSTEM),
  general(fatal('failed to decode request', causes.WRONG_VERSION, causes.DATA_DAMAGED)),
  general(fatal('panic: failed to apply request', causes.WRONG_VERSION)),
  fatal('snapshot version not supported', causes.WRONG_VERSION),
  fatal('ProtocolVersion … must be >=', causes.BAD_SETTINGS, causes.WRONG_VERSION),
  fault('operation not supported with current protocol version', causes.WRONG_VERSION),
  fatal('unsupported snapshot version', causes.WRONG_VERSION),

  general(fatal('failed to load current term', causes.DATA_DAMAGED, logged.DISK_ERROR)),
  general(fatal('failed to find last log', causes.DATA_DAMAGED, logged.DISK_ERROR)),
  general(fatal('failed to save current term', logged.DISK_ERROR, causes.DISK_FULL)),
  general(fatal('snapshot path not accessible', causes.WRONG_OWNER, causes.NOT_MOUNTED)),
  ...['failed to scan snapshot directory', 'failed to get snapshots', 'failed to list snapshots'].map((text) =>
    lasting(`${text}…no such file or directory`, causes.DELETED_FILES, causes.NOT_MOUNTED),
  ),
  fatal('failed to delete peers.json', causes.RECOVERY_LEFTOVER, causes.WRONG_OWNER),
  fatal('empty ID in configuration', causes.BAD_SETTINGS, causes.RECOVERY_LEFTOVER),
  fatal('empty address in configuration', causes.BAD_SETTINGS, causes.RECOVERY_LEFTOVER),
  ...[
    'LeaderLeaseTimeout … cannot be larger than heartbeat timeout',
    'ElectionTimeout … must be equal or greater than Heartbeat Timeout',
    'HeartbeatTimeout is too low',
    'SnapshotInterval is too low',
    'LocalID cannot be empty',
  ].map((text) => fatal(text, causes.BAD_SETTINGS)),
  general(fatal('error loading configuration from', causes.BAD_SETTINGS)),
  fatal('local bind address is not advertisable', causes.BAD_SETTINGS),
  general(fatal('license…expired', own.LICENSE_INVALID)),
  general(fatal('license is missing', own.LICENSE_INVALID)),
  general(fatal('license check failed', own.LICENSE_INVALID)),
  general(fatal('license validation failed', own.LICENSE_INVALID)),
];

const MEMBERSHIP: readonly KnownMessage[] = [
  fault('need at least one voter in configuration', causes.ADDRESS_CHANGED, causes.RECOVERY_LEFTOVER),
  fault('found duplicate address in configuration', causes.ADDRESS_CHANGED, own.NAME_CONFLICT),
  fault('found duplicate ID in configuration', own.NAME_CONFLICT),
  outsider('not part of …stable configuration', causes.MEMBER_REMOVED, causes.WRONG_IDENTITY),
  outsider(
    'not part of a stable configuration or a non-voter',
    causes.CUT_OFF,
    causes.MEMBER_REMOVED,
    causes.MAJORITY_LOST,
  ),
  outsider('removed ourself', causes.MEMBER_REMOVED),
  outsider(
    'no known peers, aborting election',
    causes.NEVER_JOINED,
    causes.DATA_LOST,
    causes.NOT_MOUNTED,
    causes.SETTINGS_DIFFER,
  ),
  outsider('EnableSingleNode disabled, and no known peers', causes.NEVER_JOINED, causes.DATA_LOST),

  peerDown('Remote peer … does not have local node … as a peer', causes.MEMBER_REMOVED, causes.OTHER_CLUSTER),
  decisive(peerDown('rejecting …vote request since node is not in configuration', own.FORMER_MEMBER)),
];

const ELECTIONS: readonly KnownMessage[] = [
  // A call to a peer that is gone may fail long after the others have voted.
  leaderless('failed to make requestVote RPC…dial tcp 127.0.0.1:', causes.MAJORITY_LOST, own.ADVERTISES_LOOPBACK),
  general(leaderless('requestVote RPC: target=', ...NO_MAJORITY)),
  leaderless('failed to make requestVote RPC', ...NO_MAJORITY),
  election('Election timeout reached, restarting election', ...NO_MAJORITY),
  election('failed to contact quorum of nodes', causes.MAJORITY_LOST, causes.CUT_OFF, causes.SLOW_DISK),
  election('heartbeat timeout…reached, starting election', causes.MAJORITY_LOST, causes.CUT_OFF, causes.SLOW_DISK),
];

const PEERS: readonly KnownMessage[] = [
  ...['failed to install snapshot', 'failed to send snapshot to'].flatMap((text) => [
    peerDown(text, logged.CANNOT_CATCH_UP),
    peerDown(`${text}…connection refused`, causes.MEMBER_DOWN, causes.CUT_OFF),
  ]),
  ...['failed to heartbeat to', 'failed to appendEntries to'].flatMap((text) => [
    peerDown(`${text}…no such host`, logged.NAME_UNRESOLVED, causes.MEMBER_DOWN),
    peerDown(`${text}…dial tcp …: i/o timeout`, causes.CUT_OFF, causes.HOST_UNREACHABLE, causes.ADDRESS_CHANGED),
    peerDown(`${text}…no route to host`, causes.HOST_UNREACHABLE, causes.ADDRESS_CHANGED, causes.CUT_OFF),
    peerDown(text, causes.MEMBER_DOWN, causes.STOPPED, causes.CUT_OFF, causes.ADDRESS_CHANGED),
  ]),
  general(peerDown('raft: failed to contact', causes.MEMBER_DOWN, causes.SLOW_DISK, causes.CUT_OFF)),
  peerDown('InstallSnapshot…rejected', logged.CANNOT_CATCH_UP),
  peerDown('failed to receive whole snapshot', logged.CANNOT_CATCH_UP),
  peerDown('failed to copy snapshot', logged.CANNOT_CATCH_UP),
  slow('leadership lost while committing log', causes.SLOW_DISK, causes.MAJORITY_LOST),
  slow('timed out enqueuing operation', causes.SLOW_DISK),
];

const REQUESTS: readonly KnownMessage[] = [
  ofClient('was not found in the Raft configuration', logged.CLIENT_MISTAKE),
  ofClient('failed to decode incoming command…unknown rpc type', logged.WRONG_API, causes.MIXED_VERSIONS),
  ofClient('cannot take snapshot now, wait until the configuration entry', logged.CLIENT_MISTAKE),
];

export const RAFT: readonly KnownMessage[] = [...DATA, ...MEMBERSHIP, ...ELECTIONS, ...PEERS, ...REQUESTS];

/** Only a leader sends entries, so a complaint about them shows that there is one. */
export const RAFT_EVENTS = {
  leader: [
    'entering leader state',
    'failed to get previous log',
    'skipping application of old log',
    'Installed remote snapshot',
  ],
  installed: ['Installed remote snapshot', 'failed to get log: index=…log not found'],
  peer: ['pipelining replication', 'removed peer, stopping replication'],
} as const satisfies LogRules['events'];

/** A follower of Nomad or Vault does not log its leader. It only stops campaigning. */
export function followerEvents(module: string): string[] {
  return [`${module}: entering follower state`, `entering follower state…"@module":"${module}"`];
}

/** An address in Raft's messages, or a name in those of the gossip. */
export const PEER = new RegExp(
  [
    /\{(?:Voter|Nonvoter|Staging) \S+ ([^\s}]+)\}/,
    /"Address": ?"([^"]+)/,
    /(?:\bpeer"?[=:] ?"?|(?:heartbeat|Entries) to |to peer )([\w.[\]:-]+:\d+)/,
    /(?:Suspect|Marking|EventMember\w+:) (\S+)/,
  ]
    .map(({ source }) => source)
    .join('|'),
);
