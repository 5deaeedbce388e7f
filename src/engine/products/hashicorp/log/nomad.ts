// What the agents of Nomad log, and their clients.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import {
  clientFault,
  fatal,
  fault,
  general,
  lasting,
  leaderless,
  type LogRules,
  ofClient,
} from '../../../model/troubles.ts';
import * as own from '../causes.ts';
import { NOMAD_LINKS } from './agent-links.ts';
import { NOMAD_READINGS } from './agent-readings.ts';
import { NOMAD_STARTS } from './agent-starts.ts';
import { BOTH, EVENTS } from './agents.ts';
import { COMMAND_MESSAGES, COMMAND_READINGS } from './nomad-commands.ts';
import { RPC_MESSAGES, RPC_READINGS } from './nomad-rpc.ts';
import { START_MESSAGES, START_READINGS } from './nomad-starts.ts';
import { followerEvents, PEER } from './raft.ts';
import { NOTES } from './notes.ts';

export const NOMAD: LogRules = {
  readings: [...START_READINGS, ...COMMAND_READINGS, ...RPC_READINGS, ...NOMAD_READINGS],
  notes: NOTES,
  signature:
    /nomad|worker: |client\.(?:rpc|consul|server_mgr)|(?:client|server) setup failed|server node ID|:464[678]\b/i,
  peer: PEER,
  // Nomad looks for a Consul on its host, whether there is one or not.
  ignores: [
    'client.alloc_runner',
    'client.driver_mgr',
    'client.fingerprint_mgr',
    'consul.sync',
    'to query Consul datacenters…connection refused',
  ],
  ofClients: ['http: TLS handshake error'],
  events: {
    ...EVENTS,
    start: ['==> Starting Nomad agent'],
    running: ['Nomad agent started!'],
    follower: followerEvents('nomad.raft'),
    leader: [...EVENTS.leader, 'node registration complete'],
    served: ['node registration complete'],
  },
  messages: [
    fatal('Defaulting advertise to localhost is unsafe', causes.BAD_SETTINGS),
    general(fatal('Failed to parse…advertise address', causes.BAD_SETTINGS)),
    fatal('Error while detecting network interface', causes.BAD_SETTINGS),
    fatal('Bootstrap requires server mode to be enabled', causes.BAD_SETTINGS),
    general(fatal('Invalid TLS configuration', causes.CERTIFICATE_WRONG, causes.BAD_SETTINGS)),

    fatal('Must specify either server, client or dev mode', causes.BAD_SETTINGS),
    fatal('must be given as an absolute path', causes.BAD_SETTINGS),
    general(fatal('could not load key file', own.KEYSTORE_MISSING)),
    fatal('Unrecognized snapshot type', causes.WRONG_VERSION),
    fatal('downgrading Raft is not supported', causes.WRONG_VERSION),
    fatal('timed out while opening database, is another Nomad process accessing', causes.DATA_LOCKED),
    lasting('failed to fetch key from any peer', own.KEYSTORE_MISSING),
    ofClient('keyring has not been initialized yet', own.KEYSTORE_MISSING),
    lasting('no such key … in keyring', own.KEYSTORE_MISSING),
    fault('node secret ID does not match', own.NAME_CONFLICT, causes.WRONG_IDENTITY),
    clientFault('ACL token not found', causes.CREDENTIALS_REFUSED),
    clientFault('ACL token expired', causes.CREDENTIALS_REFUSED),
    clientFault('rpc error: Permission denied', causes.CREDENTIALS_REFUSED),
    fault('invalid role or region for certificate', causes.CERTIFICATE_WRONG),
    fault('invalid certificate: expected one of', causes.CERTIFICATE_WRONG),
    fault('No path to region', causes.BAD_SETTINGS, causes.CUT_OFF),
    clientFault('no path found to region', causes.BAD_SETTINGS, causes.CUT_OFF),
    ofClient('no active key', own.KEYSTORE_MISSING),
    ofClient('root key not found', own.KEYSTORE_MISSING),
    ofClient('Unexpected response code: 501 (Invalid method', logged.CLIENT_MISTAKE),
    ofClient('nomad.heartbeat: node…TTL expired', own.HEARTBEAT_MISSED),
    ofClient('client: missed heartbeat', own.HEARTBEAT_MISSED),
    ofClient('ACL support disabled', logged.CLIENT_MISTAKE),
    clientFault('ACL bootstrap already done', causes.CREDENTIALS_REFUSED),
    clientFault(':4648: rpc error: EOF', logged.WRONG_API),
    ofClient('failed to get conn: dial tcp …:4647: i/o timeout', causes.CUT_OFF, causes.HOST_UNREACHABLE),
    general(ofClient('error performing RPC to server…rpc error: EOF', causes.TLS_MISMATCH, logged.WRONG_API)),
    general(ofClient('RPC failed to server…rpc error: EOF', causes.TLS_MISMATCH, logged.WRONG_API)),
    ofClient('All servers should be running version', causes.MIXED_VERSIONS),
    fatal('Must specify "data_dir"', causes.BAD_SETTINGS),
    general(fatal('Error loading …unexpected keys', causes.BAD_SETTINGS)),
    general(fatal('Failed to resolve …advertise address', causes.BAD_SETTINGS)),
    general(fatal('RPC advertise address is not advertisable', causes.BAD_SETTINGS)),
    leaderless('lost contact with Nomad quorum', causes.MAJORITY_LOST, causes.NEVER_JOINED, causes.SETTINGS_DIFFER),
    general(ofClient('no known servers', own.JOIN_FAILED)),
    ofClient('no Nomad Servers advertising service', own.JOIN_FAILED),
    ofClient('error="no servers"', own.JOIN_FAILED),
    ofClient('Unexpected response code: 500 (no servers)', own.JOIN_FAILED),
    clientFault(':4646: rpc error: EOF', logged.WRONG_API),
    ofClient(':4646: …connection refused', causes.UNREACHABLE),
    general(ofClient(':4647: …connection refused', causes.UNREACHABLE, causes.MEMBER_DOWN)),
    ...BOTH,
    ...NOMAD_STARTS,
    ...NOMAD_LINKS,
    ...START_MESSAGES,
    ...COMMAND_MESSAGES,
    ...RPC_MESSAGES,
  ],
};
