// What Vault and OpenBao log, and their clients.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import {
  clientFault,
  decisive,
  fatal,
  fault,
  general,
  type KnownMessage,
  lasting,
  leaderless,
  type LogRules,
  ofClient,
  once,
  outsider,
  sealed,
  sealFault,
  slow,
} from '../../../model/troubles.ts';
import * as own from '../causes.ts';
import { OPENBAO } from '../client.ts';
import { followerEvents, PEER, RAFT, RAFT_EVENTS } from './raft.ts';
import { COMMANDS } from './vault-commands.ts';
import { JOIN_REASONS, OPERATOR } from './vault-join.ts';
import { VAULT_READINGS } from './vault-readings.ts';
import { VAULT_START } from './vault-start.ts';
import { STORAGE } from './vault-storage.ts';
import { NOTES } from './notes.ts';

const NOT_INITIALISED = [causes.NEVER_JOINED, causes.DATA_LOST, causes.NOT_MOUNTED] as const;

const START: readonly KnownMessage[] = [
  fatal('failed to open bolt file…timeout', causes.DATA_LOCKED),
  fatal('failed to open bolt file…no such file or directory', causes.NOT_MOUNTED, causes.BAD_SETTINGS),
  fatal('failed to open bolt file…invalid argument', logged.UNFIT_FILE_SYSTEM),
  fatal('failed to open bolt file…checksum error', causes.DATA_DAMAGED),
  fatal('storage of type raft…no such file or directory', causes.NOT_MOUNTED, causes.BAD_SETTINGS),
  fatal('storage of type raft: timeout', causes.DATA_LOCKED),
  fatal('Failed to lock memory', own.NO_MLOCK),
  fatal('unable to set CAP_SETFCAP', own.NO_MLOCK),
  fatal('vault: Operation not permitted', own.NO_MLOCK),
  fatal('disable_mlock must be configured', causes.BAD_SETTINGS),
  fatal('Cluster address must be set when using raft storage', causes.BAD_SETTINGS),
  fatal('A storage backend must be specified', causes.BAD_SETTINGS),
  fatal('Unknown storage type', causes.BAD_SETTINGS),
  fatal('Must specify at least one config path', causes.BAD_SETTINGS),
  fatal("'tls_cert_file' must be set", causes.BAD_SETTINGS),
  fatal('cannot use unspecified IP with raft storage', causes.BAD_SETTINGS),
  fatal('HA storage cannot be declared when Raft is the storage type', causes.BAD_SETTINGS),
  fault('error in retry_join stanza', causes.BAD_SETTINGS),
  fatal("'path' must be set", causes.BAD_SETTINGS),

  fatal('dropped support for mlock', causes.BAD_SETTINGS),
  fatal('failed to decode retry_join config', causes.BAD_SETTINGS),
  general(fatal('Error parsing cluster address', causes.BAD_SETTINGS)),
  general(fatal('Error detecting api address', causes.BAD_SETTINGS)),

  fatal('post-unseal setup failed…failed to setup mount table', own.MOUNT_FAILED),
  fatal('post-unseal setup failed…failed to setup auth table', own.MOUNT_FAILED),
  fatal('failed to create mount entry…unknown backend type', causes.WRONG_VERSION, own.MOUNT_FAILED),
  general(fatal('error loading TLS cert', causes.CERTIFICATE_WRONG)),
];

/** The errors of a key service or of another storage look like those of the server's own disk and peers. */
const SERVICES: readonly KnownMessage[] = [
  lasting('failed to audit', causes.AUDIT_BLOCKED),
  lasting('failed to create audit entry', causes.AUDIT_BLOCKED),
  lasting('failed to setup audit table', causes.AUDIT_BLOCKED),
  lasting("event not processed by enough 'sink' nodes", causes.AUDIT_BLOCKED),
  lasting('error writing file for sink', causes.AUDIT_BLOCKED),
  lasting('audit: backend…failed to log', causes.AUDIT_BLOCKED),
  lasting('no audit backend succeeded in logging', causes.AUDIT_BLOCKED),
  fatal('error parsing Seal configuration', own.SEAL_UNAVAILABLE),
  fatal('Error configuring seal', own.SEAL_UNAVAILABLE),
  sealFault('failed to decrypt keys from storage', own.SEAL_UNAVAILABLE),
  sealFault('failed to decrypt encrypted stored keys', own.SEAL_UNAVAILABLE),
  sealFault('failed to encrypt keys for storage', own.SEAL_UNAVAILABLE),
  fault('failed to encrypt seal health test value', own.SEAL_UNAVAILABLE),
  sealFault('failed to encrypt with GCP CKMS', own.SEAL_UNAVAILABLE),
  sealFault('error fetching Azure Key Vault', own.SEAL_UNAVAILABLE),
  sealFault('error fetching AWS KMS', own.SEAL_UNAVAILABLE),
  sealFault('failed to unseal core: error="fetching stored unseal keys failed', own.SEAL_UNAVAILABLE),
  ...[
    'failed to check seal configuration',
    'barrier init check failed',
    'Error checking if core is initialized',
    'failed to check for initialization',
  ].map((text) => sealFault(text, own.STORAGE_UNAVAILABLE)),
  fault('failed to acquire lock…Unexpected response code', own.STORAGE_UNAVAILABLE),
  ...['error restoring leases', 'leader advertisement setup failed', 'error performing key upgrades'].map((text) =>
    sealFault(`${text}…Unexpected response code`, own.STORAGE_UNAVAILABLE),
  ),
  fault('Code: 500. Errors: * Unexpected response code', own.STORAGE_UNAVAILABLE),
  sealFault('storage migration check error', own.STORAGE_UNAVAILABLE),
  ...['consul', 'etcd', 's3', 'gcs', 'azure', 'dynamodb', 'mysql', 'postgresql'].map((type) =>
    fatal(`Error initializing storage of type ${type}`, own.STORAGE_UNAVAILABLE, causes.BAD_SETTINGS),
  ),
].map(decisive);

const SEAL: readonly KnownMessage[] = [
  fatal('cannot seal migrate from', own.SEAL_UNAVAILABLE, own.SEAL_MIGRATION),
  sealFault('seal migration error', own.SEAL_MIGRATION),
  general(sealFault('Unable to read storage migration status', own.STORAGE_UNAVAILABLE)),

  sealFault('Vault is initialized but no Seal key could be loaded', own.SEAL_UNAVAILABLE),
  sealFault('seal type does not match loaded type', own.SEAL_MIGRATION),
  sealFault('entering seal migration mode', own.SEAL_MIGRATION),
  sealFault('migrate option not provided and seal migration is', own.SEAL_MIGRATION),
  sealFault('barrier seal type of … does not match', own.SEAL_MIGRATION),
  decisive(sealFault('Error unsealing: …cipher: message authentication failed', own.WRONG_UNSEAL_KEY)),
  sealFault('invalid key: key is shorter than minimum', own.WRONG_UNSEAL_KEY),

  sealFault('Unseal failed, invalid key', own.WRONG_UNSEAL_KEY),
  sealFault("'key' must be a valid hex or base64 string", own.WRONG_UNSEAL_KEY),
  fault('cipher: message authentication failed', own.SEAL_UNAVAILABLE, causes.OTHER_CLUSTER),
  once(sealed('Vault is sealed', causes.SEALED)),

  once(sealed('marked as sealed', causes.SEALED)),
  // The table of `vault status`.
  once(sealed('Sealed true', causes.SEALED)),
  ...['Removed From Cluster true', 'Removed From Cluster: true'].map((text) =>
    once(fault(text, causes.MEMBER_REMOVED)),
  ),
  sealFault('Initialized false', causes.NEVER_JOINED),
  // At a higher level than info, the unsealing would not be logged.
  ...[
    'proxy environment: http_proxy',
    '==> OpenBao server configuration…Log Level: info',
    '==> OpenBao server configuration…Log Level: Recovery Mode',
  ].map((text) => ({
    ...general(once(sealed(text, causes.SEALED))),
    note: 'The server logs this at each start, and no unsealing follows.',
  })),
];

const CLUSTER: readonly KnownMessage[] = [
  fault('tls: unrecognized name', own.RAFT_KEY_MISMATCH),
  once(fault('has been removed from the', causes.MEMBER_REMOVED)),
  once(fault('node was removed from a HA cluster', causes.MEMBER_REMOVED)),
  fault('node has been removed from the HA cluster', causes.MEMBER_REMOVED),
  outsider('failed to send answer to raft leader', own.JOIN_FAILED, causes.CUT_OFF),
  outsider('raft bootstrap init call…Vault is sealed', own.JOIN_FAILED, causes.SEALED),
  fault('Preventing server addition that would require removal of too many servers', own.ADDRESS_CONFLICT),

  fault('node already initialized', causes.OTHER_CLUSTER),
  fault('mismatching seal types between raft leader', causes.BAD_SETTINGS),
  outsider('raft bootstrap init call…no such host', logged.NAME_UNRESOLVED),
  outsider('raft bootstrap init call…connection refused', own.JOIN_FAILED, causes.UNREACHABLE),
  outsider('raft bootstrap init call…i/o timeout', causes.CUT_OFF, own.JOIN_FAILED),
  outsider('raft bootstrap init call…no route to host', causes.CUT_OFF, own.JOIN_FAILED),
  outsider('raft bootstrap init call…active cluster node not found', causes.MAJORITY_LOST, causes.CUT_OFF),
  outsider('failed to parse addresses from auto-join metadata', own.JOIN_FAILED),
  outsider('stored unseal keys are supported, but none were found', ...NOT_INITIALISED),
  outsider('stored unseal key(s) supported but none found', ...NOT_INITIALISED),
  outsider('security barrier not initialized', ...NOT_INITIALISED),
  outsider('seal configuration missing, not initialized', ...NOT_INITIALISED),
  outsider('server is not yet initialized', ...NOT_INITIALISED),
  sealFault('barrier reports initialized but no seal configuration found', own.HALF_INITIALISED),
  outsider('Vault is not initialized', ...NOT_INITIALISED),
  leaderless('no active Vault instance found', causes.MAJORITY_LOST, causes.SEALED),
  leaderless('active cluster node not found', causes.MAJORITY_LOST, causes.ADDRESS_CHANGED, causes.CUT_OFF),
  general(
    leaderless('failed to get raft challenge', own.JOIN_FAILED, causes.CUT_OFF, causes.SEALED, causes.MAJORITY_LOST),
  ),
  slow('error during forwarded RPC request', causes.MAJORITY_LOST, causes.CUT_OFF),
  ...[
    'error forwarding request',
    'error sending echo request to active node',
    "can't communicate with the active node",
  ].map((text) => general(ofClient(text, own.FORWARDING_FAILED, causes.MAJORITY_LOST))),

  slow('no TLS config found for ALPN…raft_storage', causes.MAJORITY_LOST, causes.ADDRESS_CHANGED),
];

const REQUESTS: readonly KnownMessage[] = [
  clientFault('Code: 403…permission denied', causes.CREDENTIALS_REFUSED),
  clientFault('Code: 403…invalid token', causes.CREDENTIALS_REFUSED),
  clientFault('Code: 403…bad token', causes.CREDENTIALS_REFUSED),
  clientFault('missing client token', causes.CREDENTIALS_REFUSED),
  ofClient('could not verify hash file, possibly the snapshot is using a different', own.WRONG_UNSEAL_KEY),
  ofClient('incomplete snapshot, unable to read', logged.BAD_SNAPSHOT_FILE),
  ...[
    'Vault is already initialized',
    'no handler for route',
    'raft storage is not in use',
    'path is already in use',
    'parameters secret_shares,secret_threshold not applicable',
    'file descriptor 0 is not a terminal',
  ].map((text) => ofClient(text, logged.CLIENT_MISTAKE)),
  ofClient('stopped after 10 redirects', causes.BAD_SETTINGS),
  general(ofClient('Error unsealing: context deadline exceeded', causes.CUT_OFF, causes.NO_ANSWER)),
  ofClient('lease count quota exceeded', logged.OVERLOADED),
  ofClient('rate limit quota exceeded', logged.OVERLOADED),
  ofClient('put failed due to value being too large', logged.REQUEST_TOO_LARGE),
  general(ofClient('Error checking seal status: …context deadline exceeded', causes.NO_ANSWER, causes.UNREACHABLE)),
  ofClient(':8200: …connection refused', causes.UNREACHABLE),
];

export const VAULT: LogRules = {
  readings: VAULT_READINGS,
  notes: NOTES,
  signature: /vault|openbao|storage\.raft|core: |:820[01]\b|\/v1\/sys\/|listener of type|storageconfig\.hcl/i,
  // The name alone proves nothing, because it may be part of an address.
  fork: {
    name: OPENBAO.name,
    signature: /==> OpenBao |Version: OpenBao v|(?:^|\s)(?:bao\[\d+\]:|openbao\.service[: ])/,
  },
  peer: PEER,
  // Each active node makes such a certificate for itself, so a mismatch only shows that the active node has changed.
  ignores: [
    'certificate is valid for fw-…, not fw-',
    'expiration: failed to revoke lease',
    'secrets.database.',
    'read-only post-unseal setup failed',
    'post-unseal setup failed…context canceled',
    'post-unseal setup failed…node is not the leader',
    'post-unseal setup failed…leadership lost',
  ],
  ofClients: ['http: TLS handshake error'],
  events: {
    ...RAFT_EVENTS,
    start: ['==> Vault server configuration', '==> OpenBao server configuration'],
    running: ['Vault server started!', 'OpenBao server started!'],
    stop: ['==> Vault shutdown triggered', '==> OpenBao shutdown triggered'],
    leader: [...RAFT_EVENTS.leader, 'post-unseal setup complete'],
    follower: followerEvents('storage.raft'),
    // Raft runs only while the server is unsealed.
    unsealed: [
      'vault is unsealed',
      'post-unseal setup complete',
      'entering standby mode',
      'storage.raft: entering candidate state',
      'storage.raft: failed to make requestVote RPC',
      'storage.raft: failed to heartbeat to',
    ],
  },
  messages: [
    ...START,
    ...SERVICES,
    ...SEAL,
    ...VAULT_START,
    ...JOIN_REASONS,
    ...CLUSTER,
    ...REQUESTS,
    ...OPERATOR,
    ...COMMANDS,
    ...RAFT,
    ...STORAGE,
    fatal('post-unseal setup failed', causes.UNKNOWN),
    ...['core', 'storage of type', 'listener', 'telemetry'].map((part) =>
      fatal(`Error initializing ${part}`, causes.START_FAILED),
    ),
  ],
};
