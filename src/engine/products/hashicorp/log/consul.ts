// What the agents of Consul log, and their clients.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import {
  clientFault,
  fatal,
  fault,
  general,
  type KnownMessage,
  lasting,
  leaderless,
  type LogRules,
  ofClient,
  slow,
  usualInPods,
} from '../../../model/troubles.ts';
import * as own from '../causes.ts';
import { CONSUL_LINK_READINGS, CONSUL_LINKS } from './agent-links.ts';
import { CONSUL_READINGS } from './agent-readings.ts';
import { CONSUL_STARTS } from './agent-starts.ts';
import { BOTH, EVENTS } from './agents.ts';
import { ACCESS_MESSAGES, ACCESS_READINGS } from './consul-access.ts';
import { GOSSIP_MESSAGES, GOSSIP_READINGS } from './consul-gossip.ts';
import { LEADER_READINGS } from './consul-leaders.ts';
import { REQUEST_MESSAGES, REQUEST_READINGS } from './consul-requests.ts';
import { SETTING_READINGS } from './consul-settings.ts';
import { PEER } from './raft.ts';
import { NOTES } from './notes.ts';

const CONSUL_SETTINGS: readonly KnownMessage[] = [
  fatal('Multiple private IPv4 addresses found', causes.BAD_SETTINGS),
  fatal('Multiple private IPs found', causes.BAD_SETTINGS),
  fatal('No private IPv4 address found', causes.BAD_SETTINGS),
  fatal('No private IP address found', causes.BAD_SETTINGS),
  fatal('Unknown extra arguments', causes.BAD_SETTINGS),
  fatal('bind_addr cannot contain multiple addresses', causes.BAD_SETTINGS),
  fatal('Multiple public IPv6 addresses found', causes.BAD_SETTINGS),
  fatal('Expect mode cannot be enabled when server mode is not', causes.BAD_SETTINGS),
  fatal('invalid config key', causes.BAD_SETTINGS),
  fatal('Config has invalid keys', causes.BAD_SETTINGS),
  fatal('data_dir cannot be empty', causes.BAD_SETTINGS),
  fatal('Must specify data directory', causes.BAD_SETTINGS),
  fatal("requires 'server = true'", causes.BAD_SETTINGS),
  fatal('Bootstrap cannot be provided with an expected server count', own.BOOTSTRAP_CONFLICT),
  fatal("'bootstrap = true' are mutually exclusive", own.BOOTSTRAP_CONFLICT),
  fatal('Advertise address cannot be', causes.BAD_SETTINGS),
  fatal('VerifyIncoming set, and no', causes.BAD_SETTINGS),
  fatal('VerifyOutgoing set, and no', causes.BAD_SETTINGS),
  general(fatal('timeout starting DNS servers', causes.PORT_IN_USE, causes.PRIVILEGED_PORT)),

  general(fatal('==> …: no addresses found', causes.BAD_SETTINGS)),
  general(fatal('==> …Unable to parse address template', causes.BAD_SETTINGS)),
  general(fatal('==> …multiple addresses found', causes.BAD_SETTINGS)),
  ...[
    'must be configured',
    'must be set',
    'cannot be used',
    'cannot be set',
    'is not allowed',
    'are mutually exclusive',
  ].map((text) => general(fatal(`==> …${text}`, causes.BAD_SETTINGS))),
  general(fatal('==> …cannot be empty', causes.BAD_SETTINGS)),

  fatal('listener no longer supports TLS', causes.BAD_SETTINGS),
  general(fatal('==> failed to parse', causes.BAD_SETTINGS)),
  general(fatal('==> Error parsing', causes.BAD_SETTINGS)),
  general(fatal('==> Error decoding', causes.BAD_SETTINGS)),
  general(fatal('==> config: ', causes.BAD_SETTINGS)),
];

const SIGNS = [
  /consul[^./]|\/consul\/(?:data|config)|\bconsul\.(?:rpc|fsm):/,
  /agent\.(?:server|anti_entropy|client|auto_config|http|dns)/,
  /:8(?:30[012]|50[01])\b/,
  /sync remote state|Coordinate update|setup node ID/,
];

export const CONSUL: LogRules = {
  readings: [
    ...CONSUL_LINK_READINGS,
    ...REQUEST_READINGS,
    ...ACCESS_READINGS,
    ...SETTING_READINGS,
    ...GOSSIP_READINGS,
    ...LEADER_READINGS,
    ...CONSUL_READINGS,
  ],
  notes: NOTES,
  signature: new RegExp(SIGNS.map(({ source }) => source).join('|'), 'i'),
  peer: PEER,
  ignores: [
    'Check is now critical',
    'Check socket connection failed',
    'agent: Check … failed:',
    'agent: http request failed',
  ],
  ofClients: ['http: TLS handshake error'],
  events: {
    ...EVENTS,
    start: ['==> Starting Consul agent'],
    running: ['Consul agent running!'],
    follower: ['New leader elected'],
    leader: [...EVENTS.leader, 'New leader elected', 'Synced node info'],
  },
  messages: [
    fatal('refusing to rejoin cluster because server has been offline', own.OFFLINE_TOO_LONG),
    fatal('error reading server metadata: unexpected end of JSON input', own.METADATA_DAMAGED),
    fatal('error reading server metadata: invalid character', own.METADATA_DAMAGED),
    fatal('failed decoding service file', own.REGISTRATION_DAMAGED),
    fatal('failed decoding check file', own.REGISTRATION_DAMAGED),
    fatal('Permission denied for data folder', causes.WRONG_OWNER, causes.WRONG_MODE),
    general(fatal('Failed to setup node ID', own.ID_FILE_DAMAGED)),
    fatal('Unrecognized msg type', causes.WRONG_VERSION),
    ...CONSUL_SETTINGS,
    fault('Only one node should be in bootstrap mode', own.BOOTSTRAP_CONFLICT),
    fault('aliases existing node', own.NAME_CONFLICT),
    fault('has conflicting node ID', own.NAME_CONFLICT),
    usualInPods(fault('Node name … is reserved by node', own.NAME_CONFLICT)),

    lasting('failed to establish leadership…Failed to apply configuration entry', causes.BAD_SETTINGS),
    fault('part of wrong datacenter', causes.BAD_SETTINGS),
    clientFault('ACL not found', causes.CREDENTIALS_REFUSED),
    clientFault('ACL token does not exist', causes.CREDENTIALS_REFUSED),
    clientFault('error="Permission denied', causes.CREDENTIALS_REFUSED),
    clientFault('ACL bootstrap no longer allowed', causes.CREDENTIALS_REFUSED),
    clientFault('blocked by ACLs', causes.CREDENTIALS_REFUSED),
    clientFault('lacks permission', causes.CREDENTIALS_REFUSED),
    clientFault('rpc error making call: Permission denied', causes.CREDENTIALS_REFUSED),
    clientFault('Unexpected response code: 403', causes.CREDENTIALS_REFUSED),
    leaderless('No known Consul servers', own.JOIN_FAILED, causes.CUT_OFF, causes.STOPPED),
    leaderless('Raft leader not found in server lookup mapping', causes.CUT_OFF, causes.ADDRESS_CHANGED),
    general(ofClient('RPC failed to server in DC', causes.CUT_OFF, causes.TLS_MISMATCH)),
    slow('No path to datacenter', causes.CUT_OFF, causes.BAD_SETTINGS),
    ofClient('too large, max size', logged.REQUEST_TOO_LARGE),
    ofClient('Value exceeds … byte limit', logged.REQUEST_TOO_LARGE),
    ofClient(':8500: …connection refused', causes.UNREACHABLE),
    ofClient('Unexpected response code: 401 (ACL support disabled', logged.CLIENT_MISTAKE),

    ofClient(':8501: …connection refused', causes.UNREACHABLE),
    general(ofClient(':8300: …connection refused', causes.UNREACHABLE, causes.MEMBER_DOWN)),
    ...BOTH,
    ...CONSUL_STARTS,
    ...CONSUL_LINKS,
    ...GOSSIP_MESSAGES,
    ...ACCESS_MESSAGES,
    ...REQUEST_MESSAGES,
  ],
};
