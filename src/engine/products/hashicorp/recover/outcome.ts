import type { Decision, TargetDraft } from '../../../disk/recovery-target.ts';
import { nameOf } from '../../../model/member-report.ts';
import { retireWords } from '../../../model/old-members.ts';
import type { Fence, Join, PlannedMember, PlannedOutcome } from '../../../model/plan.ts';
import type { RaftServer } from '../disk/configuration.ts';
import { hasLastSeenFile } from '../disk/last-seen.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { hostAdviceFor } from './host-advice.ts';
import type { OwnServer } from './own-server.ts';
import type { Program } from '../disk/program.ts';

const SERF_LAN_PORT = 8301;
const NOMAD_SERF_PORT = 4648;
const VAULT_API_PORT = 8200;
const RQLITE_HTTP_PORT = 4001;

/** The program that runs on a layout. Service registries like Sider use the layout with two files. */
export type KnownProgram = Program | 'sider';

export function identifyProgram(layout: Pick<RaftLayout, 'program' | 'log' | 'stable'>): KnownProgram {
  return layout.program === 'hashicorp/raft' && layout.log !== layout.stable && layout.log.endsWith('.db')
    ? 'sider'
    : layout.program;
}

/** The store has nothing that keeps the other members out, so their data has to be set aside. */
function fencesFor(product: KnownProgram, own: RaftServer, members: readonly PlannedMember[]): Fence[] {
  return others(own, members).map(({ id, name, addresses }) => ({
    member: name ?? id,
    id,
    addresses: [...addresses],
    action: `${retireWords(hostAdviceFor(product), nameOf(id, members))}: the store has no cluster id that would keep it out.`,
  }));
}

function others(own: RaftServer, members: readonly PlannedMember[]): PlannedMember[] {
  return members.filter(({ id }) => id !== own.id);
}

/** The settings for the members that are missing: those of the old configuration first, then new ones. */
function joinsFor(product: KnownProgram, own: RaftServer, decision: Decision): Join[] {
  const wanted = Math.max(0, decision.targetMembers - 1);
  const known = others(own, decision.members)
    .slice(0, wanted)
    .map(({ id, name, addresses }) => ({ member: name ?? id, address: addresses[0] ?? null }));
  const fresh = Array.from({ length: wanted - known.length }, (_, at) => ({ member: `new-${at + 1}`, address: null }));
  return [...known, ...fresh].map(({ member, address }) => ({
    member,
    settings: joinSettings(product, own, member, address, decision),
  }));
}

const EMPTY = 'an empty data directory';

function joinSettings(
  product: KnownProgram,
  own: RaftServer,
  member: string,
  address: string | null,
  decision: Decision,
): string[] {
  const host = stripPort(own.address);
  const bind = address ?? '<host:port>';
  switch (product) {
    case 'consul':
      return [
        'server = true',
        `retry_join = ["${host}:${SERF_LAN_PORT}"]`,
        'no bootstrap_expect and no bootstrap',
        `data_dir: ${EMPTY}, node-id included`,
      ];
    case 'nomad':
      return [
        'server { enabled = true }',
        `server_join { retry_join = ["${host}:${NOMAD_SERF_PORT}"] }`,
        'no bootstrap_expect',
        `data_dir: ${EMPTY}`,
      ];
    case 'vault':
      return [
        `storage "raft" { node_id = "${member}" }`,
        ...vaultRetryJoin(host, decision.connection),
        `path: ${EMPTY}`,
        'unseal it once it has joined',
      ];
    case 'rqlite':
      return [
        `-node-id=${member}`,
        `-raft-addr=${bind}`,
        `-join=${own.address}`,
        `up to rqlite 7: -join=http://${host}:${RQLITE_HTTP_PORT}`,
        `data directory: ${EMPTY}`,
      ];
    case 'sider':
      return [
        '-http=<host:port>',
        `-raft-id=${member}`,
        `-raft-bind=${bind}`,
        '-raft-dir=<an empty directory>',
        '-raft-bootstrap=false',
        `then, on the leader: POST /v1/raft/join {"ID":"${member}","Addr":"${bind}"}`,
      ];
    case 'hashicorp/raft':
      return [
        `server id ${member}, address ${bind}`,
        `directory: ${EMPTY}`,
        'no bootstrap',
        'then, on the leader: AddNonvoter, wait until it has caught up, AddVoter',
      ];
  }
}

/** Other servers cannot use a loopback endpoint, so its host is replaced by that of the cluster address. */
export function vaultRetryJoin(host: string, connection: Decision['connection']): string[] {
  const [endpoint = `${host}:${VAULT_API_PORT}`] = connection?.endpoints ?? [];
  const url = (endpoint.includes('://') ? endpoint : `https://${endpoint}`).replace(
    /(?<=:\/\/)(?:localhost|127(?:\.\d+){3}|\[::1\])(?=[:/]|$)/,
    () => host,
  );
  const address = `leader_api_addr = ${JSON.stringify(url)}`;
  if (connection?.cacert == null || !url.startsWith('https:')) return [`retry_join { ${address} }`];
  return [
    `retry_join { ${address}, leader_ca_cert_file = ${JSON.stringify(connection.cacert)} }`,
    'leader_ca_cert_file: change it to the path of that CA file on the joining host',
  ];
}

/** How to start the recovered server, and which settings to avoid. */
function startHintsFor(product: KnownProgram, own: RaftServer): string[] {
  switch (product) {
    case 'consul':
      return [
        'Start Consul as usual; bootstrap_expect = 1, or none',
        'With bootstrap_expect = 3 it starts too, and logs a warning',
        `${identityWords('node id', own)} (server RPC)`,
      ];
    case 'nomad':
      return ['Start Nomad as usual; bootstrap_expect = 1, or none', `${identityWords('server id', own)} (server RPC)`];
    case 'vault':
      return [
        'Start Vault as usual, then unseal it',
        'The recovery takes effect at the unseal',
        `It must run as node_id ${own.id} with cluster address ${own.address}`,
        'Do not start it with -recovery',
      ];
    case 'rqlite':
      return [
        `Start rqlited as usual, with -node-id=${own.id} and -raft-addr (or -raft-adv-addr) ${own.address}`,
        'Give no -bootstrap-expect and no -join',
      ];
    case 'sider':
      return [
        `Start it with -raft-id=${own.id}, -raft-bind=${own.address} and -raft-bootstrap=false`,
        'With -raft-bootstrap=true it may refuse: there is a cluster already',
      ];
    case 'hashicorp/raft':
      return [
        `Start the program as usual, as server id ${own.id} at ${own.address}`,
        'Do not let it bootstrap: there is a cluster already',
      ];
  }
}

/** With raft protocol 2, a Consul or Nomad server is identified by its address. */
function identityWords(what: string, { id, address }: RaftServer): string {
  return id === address
    ? `It must run with raft_protocol = 2 and be reached at ${address}`
    : `It must run as ${what} ${id} and be reached at ${address}`;
}

export function stripPort(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}

type LogOutcome = Pick<PlannedOutcome, 'lastEntry' | 'commitIndex' | 'termAbove'>;

export function plannedOutcome(memberId: string | null, voters: string[], end: LogOutcome): PlannedOutcome {
  return { clusterId: null, memberId, generation: null, voters, ...end, revision: null, stateHash: null };
}

/** The parts of a draft that are the same for every target that makes a cluster of one. */
export function clusterOfOne(
  layout: RaftLayout,
  decision: Decision,
  { old: own, server }: Pick<OwnServer, 'old' | 'server'>,
  end: LogOutcome,
): Pick<TargetDraft, 'swap' | 'outcome' | 'newClusterId' | 'fences' | 'joins' | 'startHints' | 'untestedServer'> {
  const product = identifyProgram(layout);
  return {
    swap: { kind: 'files' },
    outcome: plannedOutcome(server.id, [server.id], end),
    newClusterId: null,
    fences: fencesFor(product, own, decision.members),
    joins: joinsFor(product, own, decision),
    startHints: startHintsFor(product, server),
    untestedServer: untestedServer(layout),
  };
}

export function untestedServer(layout: RaftLayout): string | undefined {
  const { store, program } = layout;
  if (store === 'raft-boltdb' && hasLastSeenFile(layout)) return 'a Consul as new as this one, only up to 1.8';
  if (program === 'rqlite') return 'a real rqlite';
  return store === 'raft-wal' && program !== 'vault' ? 'this server on raft-wal, only with Vault' : undefined;
}
