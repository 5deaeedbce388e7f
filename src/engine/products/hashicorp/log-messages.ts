import * as causes from '../../model/causes.ts';
import { fatal, fault, type KnownMessage, lasting, type LogRules, symptom } from '../../model/troubles.ts';
import * as own from './causes.ts';
import type { HashicorpKind } from './live/api.ts';
import { OPENBAO } from './client.ts';

/** From the Raft library that all three use. */
const RAFT: readonly KnownMessage[] = [
  fatal('failed to parse peers.json', causes.RECOVERY_LEFTOVER),
  fatal('recovery failed', causes.RECOVERY_LEFTOVER, causes.DATA_DAMAGED),
  fatal('failed to load any existing snapshots', causes.DATA_DAMAGED),
  fatal('failed to get last log', causes.DATA_DAMAGED),
  fatal('panic: log not found', causes.DATA_DAMAGED),
  symptom('rejecting …vote request since node is not in configuration', own.FORMER_MEMBER),
  symptom('not part of …stable configuration', causes.MEMBER_REMOVED, causes.WRONG_IDENTITY),
  symptom(
    'no known peers, aborting election',
    causes.NEVER_JOINED,
    causes.DATA_LOST,
    causes.NOT_MOUNTED,
    causes.SETTINGS_DIFFER,
  ),
  symptom('failed to make requestVote RPC…dial tcp 127.0.0.1:', causes.MAJORITY_LOST, own.ADVERTISES_LOOPBACK),
  symptom('failed to make requestVote RPC', causes.MAJORITY_LOST, causes.ADDRESS_CHANGED, causes.CUT_OFF),
  symptom(
    'Election timeout reached, restarting election',
    causes.MAJORITY_LOST,
    causes.ADDRESS_CHANGED,
    causes.CUT_OFF,
  ),
  symptom('failed to contact quorum of nodes', causes.MAJORITY_LOST, causes.CUT_OFF, causes.SLOW_DISK),
  symptom('leadership lost while committing log', causes.SLOW_DISK, causes.MAJORITY_LOST),
  symptom(
    'failed to heartbeat to',
    causes.STOPPED,
    causes.SUSPENDED,
    causes.UNIT_BLOCKED,
    causes.CUT_OFF,
    causes.ADDRESS_CHANGED,
  ),
  symptom('failed to appendEntries to', causes.MEMBER_DOWN, causes.CUT_OFF, causes.ADDRESS_CHANGED),
  symptom('timed out enqueuing operation', causes.SLOW_DISK),
];

/** From the gossip and the RPC of Consul and Nomad. */
const AGENT: readonly KnownMessage[] = [
  fault('No installed keys could decrypt the message', own.GOSSIP_KEY),
  fault('Remote state is encrypted and encryption is not configured', own.GOSSIP_UNENCRYPTED),
  fault('Encryption is configured but remote state is not encrypted', own.GOSSIP_UNENCRYPTED),
  { ...fault('Node name conflicts with another node', own.NAME_CONFLICT), isUsualInPods: true },
  { ...fault('Conflicting address for', causes.ADDRESS_CHANGED, own.NAME_CONFLICT), isUsualInPods: true },
  fault('has a conflicting expect value', own.BOOTSTRAP_CONFLICT),
  fault('non-TLS connection attempted', causes.TLS_MISMATCH),
  symptom('No cluster leader', causes.MAJORITY_LOST, causes.ADDRESS_CHANGED, causes.NEVER_JOINED, causes.CUT_OFF),
  symptom('has failed, no acks received', causes.MEMBER_DOWN, causes.CUT_OFF),
];

const VAULT: LogRules = {
  // Each active node makes such a certificate for itself, so a mismatch only shows that the active node has changed.
  ignores: /certificate is valid for fw-[\da-f-]+, not fw-/,
  signature: /vault|openbao|storage\.raft|core: /i,
  // The name alone proves nothing, because it may be part of an address.
  fork: {
    name: OPENBAO.name,
    signature: /==> OpenBao |Version: OpenBao v|(?:^|\s)(?:bao\[\d+\]:|openbao\.service[: ])/,
  },
  starts: /==> (?:Vault|OpenBao) server configuration/,
  stops: /==> (?:Vault|OpenBao) shutdown triggered/,
  serves: /post-unseal setup complete|vault is unsealed/,
  messages: [
    fatal('failed to open bolt file…timeout', causes.DATA_LOCKED),
    fatal('failed to open bolt file…no such file or directory', causes.NOT_MOUNTED, causes.BAD_SETTINGS),
    fatal('failed to open bolt file', causes.DATA_DAMAGED, causes.WRONG_OWNER),
    fatal('Failed to lock memory', own.NO_MLOCK),
    fatal('disable_mlock must be configured', causes.BAD_SETTINGS),
    fatal('Cluster address must be set when using raft storage', causes.BAD_SETTINGS),
    fatal('error loading configuration from', causes.BAD_SETTINGS),
    fatal('error loading TLS cert', causes.CERTIFICATE_WRONG),
    fatal('error parsing Seal configuration', own.SEAL_UNAVAILABLE),
    fatal('Error configuring seal', own.SEAL_UNAVAILABLE),
    fatal('cannot seal migrate from', own.SEAL_UNAVAILABLE),
    fault('cipher: message authentication failed', own.SEAL_UNAVAILABLE, causes.OTHER_CLUSTER),
    fault('failed to decrypt keys from storage', own.SEAL_UNAVAILABLE),
    fault('tls: unrecognized name', own.RAFT_KEY_MISMATCH),
    fault('has been removed from the', causes.MEMBER_REMOVED),
    symptom(
      'stored unseal keys are supported, but none were found',
      causes.NEVER_JOINED,
      causes.DATA_LOST,
      causes.NOT_MOUNTED,
    ),
    symptom('security barrier not initialized', causes.NEVER_JOINED, causes.DATA_LOST, causes.NOT_MOUNTED),
    symptom('Vault is sealed', causes.SEALED),
    symptom('active cluster node not found', causes.MAJORITY_LOST, causes.ADDRESS_CHANGED, causes.CUT_OFF),
    symptom('failed to get raft challenge', causes.CUT_OFF, causes.SEALED, causes.MAJORITY_LOST),
    symptom('error during forwarded RPC request', causes.MAJORITY_LOST, causes.CUT_OFF),
    symptom('no TLS config found for ALPN', causes.MAJORITY_LOST, causes.ADDRESS_CHANGED),
    ...RAFT,
    fatal('Error initializing ', causes.START_FAILED),
  ],
};

const CONSUL: LogRules = {
  signature: /consul[^./]|agent\.(?:server|anti_entropy)/i,
  starts: /==> Starting Consul agent/,
  stops: /Caught:? signal[=:] ?(?:interrupt|terminated)/,
  serves: /New leader elected|Synced node info/,
  messages: [
    fatal('refusing to rejoin cluster because server has been offline', own.OFFLINE_TOO_LONG),
    fatal('error reading server metadata', causes.DATA_DAMAGED),
    fatal('Permission denied for data folder', causes.WRONG_OWNER, causes.WRONG_MODE),
    fatal('Failed to setup node ID', own.ID_FILE_DAMAGED),
    fatal('Multiple private IPv4 addresses found', causes.BAD_SETTINGS),
    fatal('No private IPv4 address found', causes.BAD_SETTINGS),
    fatal('invalid config key', causes.BAD_SETTINGS),
    fatal('Failed to load cert/key pair', causes.CERTIFICATE_WRONG),
    fatal('Failed to configure keyring', own.KEYRING_DAMAGED, causes.BAD_SETTINGS),
    fatal('Unrecognized msg type', causes.WRONG_VERSION),
    fault('Only one node should be in bootstrap mode', own.BOOTSTRAP_CONFLICT),
    fault('has conflicting node ID', own.NAME_CONFLICT),
    { ...fault('Node name … is reserved by node', own.NAME_CONFLICT), isUsualInPods: true },
    fault('part of wrong datacenter', causes.BAD_SETTINGS),
    fault('ACL not found', causes.CREDENTIALS_REFUSED),
    fault('blocked by ACLs', causes.CREDENTIALS_REFUSED),
    symptom('No known Consul servers', causes.CUT_OFF, causes.STOPPED),
    ...AGENT,
    ...RAFT,
    fatal('Error starting agent', causes.START_FAILED),
  ],
};

const NOMAD: LogRules = {
  signature: /nomad|worker: /i,
  starts: /==> Starting Nomad agent/,
  stops: /Caught signal: (?:interrupt|terminated)/,
  ignores: /(?:\] +|"@module":")client\.(?:alloc_runner|driver_mgr|fingerprint_mgr)/,
  serves: /cluster leadership acquired/,
  messages: [
    fatal('Error loading configuration from', causes.BAD_SETTINGS),
    fatal('Defaulting advertise to localhost is unsafe', causes.BAD_SETTINGS),
    fatal('Failed to load cert/key pair', causes.CERTIFICATE_WRONG),
    fatal('Failed to configure keyring', own.KEYRING_DAMAGED, causes.BAD_SETTINGS),
    fatal('could not load key file', own.KEYSTORE_MISSING),
    fatal('Unrecognized snapshot type', causes.WRONG_VERSION),
    lasting('no such key … in keyring', own.KEYSTORE_MISSING),
    lasting('failed to fetch key from any peer', own.KEYSTORE_MISSING),
    fault('ACL token not found', causes.CREDENTIALS_REFUSED),
    fault('No path to region', causes.BAD_SETTINGS, causes.CUT_OFF),
    symptom('lost contact with Nomad quorum', causes.MAJORITY_LOST, causes.NEVER_JOINED, causes.SETTINGS_DIFFER),
    ...AGENT,
    ...RAFT,
    fatal('Error starting agent', causes.START_FAILED),
  ],
};

export const logRules: Readonly<Record<HashicorpKind, LogRules>> = { vault: VAULT, consul: CONSUL, nomad: NOMAD };
