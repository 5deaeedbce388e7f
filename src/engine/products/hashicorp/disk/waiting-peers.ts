import path from 'node:path';
import { UnreadableError } from '../../../errors.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { FileSource, isDirectory, isFile } from '../../../system/file-source.ts';
import { configurationProblem, idsAreAddresses, type RaftServer } from './configuration.ts';
import type { RaftLayout } from './layout.ts';
import { PROGRAM_NAMES, type ServerStart } from './program.ts';
import { WAITS_WORDS } from './node-id.ts';

const MAX_BYTES = 1 << 20;

/** What else decides how the program takes the file. */
export interface PeersFacts {
  /** The server's own id, null when the data does not say it. */
  memberId: string | null;
  /** Servers of the newest configuration. */
  servers: readonly RaftServer[];
  /** A command in parts lies behind the newest snapshot. */
  hasChunks: boolean;
}

/**
 * What a `peers.json` that lies there does at the next start; `start` is null where the start does not depend on it.
 */
export interface WaitingPeers {
  findings: Finding[];
  start: ServerStart | null;
}

const NOTHING: WaitingPeers = { findings: [], start: null };

/**
 * A `peers.json` is an order to the server: the program takes its servers for the whole cluster, commits the log and
 * empties it. Each one that is wrong in form or content keeps the server down, or makes it wait forever with an
 * emptied log.
 * @see Consul agent/consul/server.go and Nomad nomad/server.go `setupRaft`; Vault physical/raft/raft.go; rqlite
 * store/state.go `RecoverNode`
 */
export function waitingPeers(layout: RaftLayout, facts: PeersFacts): WaitingPeers {
  const { program, root, raft } = layout;
  if (program === 'hashicorp/raft') return NOTHING; // the library reads it only where the program asks it to
  const file = raft === '' ? 'peers.json' : `${raft}/peers.json`;
  const isInTheWay = isDirectory(path.join(root, file));
  if (!isInTheWay && !isFile(path.join(root, file))) return misplaced(layout, file);
  const sentinel = file.replace(/json$/, 'info');
  if ((program === 'consul' || program === 'nomad') && !isFile(path.join(root, sentinel))) {
    const message =
      `${PROGRAM_NAMES[program]} deletes ${file} unread at its next start, ` + `because ${sentinel} is missing`;
    const fix = `To have it read, create ${sentinel} as well, which may be empty`;
    return { findings: [finding('peers-json-unread', 'warn', message, { file, namesPlace: true, fix })], start: null };
  }
  if (isInTheWay) return refused(file, program, PARSE_WORDS[program]);
  const text = textOf(path.join(root, file), file);
  if (text === null) return NOTHING;
  const peers = readPeersText(text);
  if (peers.kind === 'servers') return judged(file, program, peers.servers, facts);
  if (peers.kind === 'addresses') return listOfAddresses(file, program, facts);
  return refused(file, program, peers.says === '' ? PARSE_WORDS[program] : `${PARSE_WORDS[program]}: ${peers.says}`);
}

/** Null where it cannot be read here; the server may be another user. */
function textOf(file: string, name: string): string | null {
  try {
    using source = FileSource.open(file, name);
    return source.read(0, MAX_BYTES).toString('utf8');
  } catch (error) {
    if (error instanceof UnreadableError) return null;
    throw error;
  }
}

/** What each program prints before the reason. */
const PARSE_WORDS = {
  consul: 'recovery failed to parse peers.json',
  nomad: 'recovery failed to parse peers.json',
  vault: 'raft recovery failed to parse peers.json',
  rqlite: 'failed to read peers file',
} as const;
type PeersProgram = keyof typeof PARSE_WORDS;

function refused(file: string, program: PeersProgram, says: string): WaitingPeers {
  const message = `${PROGRAM_NAMES[program]} does not start while ${file} exists: "${says}"`;
  const fix = `Move ${file} away, or rewrite it: [{"id": "<server id>", "address": "<host>:<Raft port>"}]`;
  return {
    findings: [finding('peers-json-refused', 'error', message, { file, namesPlace: true, fix })],
    start: { starts: false, says, isReported: true },
  };
}

/**
 * While it reads the file, Consul applies the log with a state machine that cannot put the parts of a large command
 * together.
 */
function overChunks(file: string): WaitingPeers {
  const says = 'failed to decode request: unexpected EOF';
  const message =
    `Consul panics at every start while ${file} exists, because a command of ` +
    `more than 512 KiB comes after the newest snapshot: "${says}"`;
  const fix = `Move ${file} away: recover plan makes a cluster of one without it`;
  return {
    findings: [finding('peers-json-refused', 'error', message, { file, namesPlace: true, fix })],
    start: { starts: false, says, isReported: true },
  };
}

/**
 * The form of raft protocol 2: which one is wanted is a setting of the server, and the ids only show which one it had.
 */
function listOfAddresses(file: string, program: PeersProgram, { servers }: PeersFacts): WaitingPeers {
  const says = `${PARSE_WORDS[program]}: json: cannot unmarshal string into Go value of type raft.configEntry`;
  if (!idsAreAddresses(servers) || program === 'vault' || program === 'rqlite') return refused(file, program, says);
  const message =
    `${file} is a list of addresses, which ${PROGRAM_NAMES[program]} reads with raft ` +
    `protocol 2 only; with protocol 3, its default, it does not start: "${says}"`;
  const fix = 'Look up raft_protocol in the configuration of the server';
  return {
    findings: [finding('peers-json-form', 'warn', message, { file, namesPlace: true, fix })],
    start: { starts: null, says: null },
  };
}

function judged(file: string, program: PeersProgram, servers: RaftServer[], facts: PeersFacts): WaitingPeers {
  const problem = configurationSays(servers, program);
  if (problem !== null) return refused(file, program, problem);
  if (facts.hasChunks && program === 'consul') return overChunks(file);
  const names = servers.map(({ id }) => id).join(', ');
  const isOwn = servers.some(({ id, suffrage }) => id === facts.memberId && suffrage === 0);
  if (facts.memberId !== null && !isOwn) {
    const says = WAITS_WORDS;
    const message =
      `${file} names ${names}, and this server is ${facts.memberId}: ` +
      `${PROGRAM_NAMES[program]} would empty its log and then wait forever: "${says}"`;
    const fix = `Do not start it. Move ${file} away, or name ${facts.memberId} in it as a voter`;
    return {
      findings: [finding('peers-json-without-self', 'error', message, { file, namesPlace: true, fix })],
      start: { starts: false, says, isReported: true },
    };
  }
  const known = new Set(facts.servers.map(({ id }) => id));
  if (facts.memberId === null && known.size > 0 && !servers.some(({ id }) => known.has(id))) {
    const message =
      `${file} names ${names}; the newest configuration has ` +
      `${[...known].join(', ')}. A server that is not named waits forever`;
    const fix = 'Compare the ids with the one that the server is started with';
    return {
      findings: [finding('peers-json-unknown-ids', 'warn', message, { file, namesPlace: true, fix })],
      start: { starts: null, says: null },
    };
  }
  const voters = servers.filter(({ suffrage }) => suffrage === 0).map(({ id }) => id);
  if (known.size > 0 && isOtherQuorum(voters, facts.servers)) return otherCluster(file, program, names, facts.servers);
  const message =
    `${file} waits: at its next start ${PROGRAM_NAMES[program]} commits ` +
    `its whole log and takes ${names} for the whole cluster`;
  return { findings: [finding('peers-json-waits', 'info', message, { file, namesPlace: true })], start: null };
}

function isOtherQuorum(voters: readonly string[], servers: readonly RaftServer[]): boolean {
  const now = servers.filter(({ suffrage }) => suffrage === 0).map(({ id }) => id);
  return now.length !== voters.length || now.some((id) => !voters.includes(id));
}

/**
 * The order of a recovery that was begun, or that was never taken away: several servers that each take themselves for
 * the cluster all lead.
 */
function otherCluster(
  file: string,
  program: PeersProgram,
  names: string,
  servers: readonly RaftServer[],
): WaitingPeers {
  const now = servers.map(({ id }) => id).join(', ');
  const message =
    `${file} waits: at its next start ${PROGRAM_NAMES[program]} commits its whole log and takes ` +
    `${names} for the whole cluster, which is ${now} by the newest configuration`;
  const fix = `Move ${file} away before the server is started, unless this change is what you want`;
  return {
    findings: [finding('peers-json-other-cluster', 'error', message, { file, namesPlace: true, fix })],
    start: null,
  };
}

/** The reason as raft gives it (configuration.go `checkConfiguration`); rqlite also looks at the addresses. */
function configurationSays(servers: readonly RaftServer[], program: PeersProgram): string | null {
  const parse = PARSE_WORDS[program];
  if (configurationProblem(servers) !== null) {
    const twice = (values: string[]): string | undefined => values.find((value, at) => values.indexOf(value) < at);
    const [id, address] = [twice(servers.map((s) => s.id)), twice(servers.map((s) => s.address))];
    if (servers.some((s) => s.id === '')) return `${parse}: empty ID in configuration`;
    if (servers.some((s) => s.address === '')) return `${parse}: empty address in configuration`;
    if (id !== undefined) return `${parse}: found duplicate ID in configuration: ${id}`;
    if (address !== undefined) return `${parse}: found duplicate address in configuration: ${address}`;
    return `${parse}: need at least one voter in configuration`;
  }
  if (program !== 'rqlite') return null;
  const wrong = servers.find(({ address }) => address.includes('://') || !/^(?:\[[^\]]*\]|[^:]*):[^:]*$/.test(address));
  if (wrong === undefined) return null;
  const what = wrong.address.includes('://') ? 'protocol specified in address' : 'invalid address in configuration';
  return `failed to recover node: ${what}: ${wrong.address}`;
}

/** One in a directory that the server does not read has no effect. */
function misplaced({ root, raft, program }: RaftLayout, right: string): WaitingPeers {
  const others = ['peers.json', 'raft/peers.json', 'server/peers.json', 'server/raft/peers.json'];
  const file = others.find((other) => other !== right && isFile(path.join(root, other)));
  if (file === undefined || raft === '') return NOTHING;
  const message = `${PROGRAM_NAMES[program]} never reads ${file}: it looks for ${right}`;
  return {
    findings: [
      finding('peers-json-misplaced', 'warn', message, { file, namesPlace: true, fix: `Move it to ${right}` }),
    ],
    start: null,
  };
}

/** What raft makes of the text of a `peers.json`. */
export type PeersText =
  | { kind: 'servers'; servers: RaftServer[] }
  /** The form of raft protocol 2 and older. */
  | { kind: 'addresses' }
  /** `says` is the reason in the words of Go's decoder, empty where they cannot be foretold. */
  | { kind: 'refused'; says: string };

const FIELDS = { id: 'ID', address: 'Address', non_voter: 'bool' } as const;

/**
 * Reads it as the server does (hashicorp/raft peersjson.go `ReadConfigJSON`): Go's decoder takes the first JSON value
 * of the text and leaves the rest, ignores the case of keys and skips those it does not know.
 */
function readPeersText(text: string): PeersText {
  // Not trim(): a byte order mark is no space to Go.
  const trimmed = text.replace(/^[ \t\r\n]+/, '');
  if (trimmed === '') return { kind: 'refused', says: 'EOF' };
  let value: unknown;
  try {
    value = JSON.parse(firstValue(trimmed));
  } catch {
    return { kind: 'refused', says: '' };
  }
  if (value === null) return { kind: 'servers', servers: [] };
  if (!Array.isArray(value)) return mismatch(value, 'value of type []raft.configEntry');
  const items: unknown[] = value;
  if (items.length > 0 && items.every((item) => typeof item === 'string')) return { kind: 'addresses' };
  const servers: RaftServer[] = [];
  for (const item of items) {
    if (item !== null && (typeof item !== 'object' || Array.isArray(item)))
      return mismatch(item, 'value of type raft.configEntry');
    const server = toServer((item ?? {}) as Record<string, unknown>);
    if ('kind' in server) return server;
    servers.push(server);
  }
  return { kind: 'servers', servers };
}

function toServer(item: Record<string, unknown>): RaftServer | PeersText {
  const found: Record<keyof typeof FIELDS, unknown> = { id: '', address: '', non_voter: false };
  for (const [key, value] of Object.entries(item)) {
    const field = key.toLowerCase();
    if (!isField(field) || value === null) continue;
    const wanted = field === 'non_voter' ? 'boolean' : 'string';
    const type = field === 'non_voter' ? 'bool' : `raft.Server${FIELDS[field]}`;
    if (typeof value !== wanted) return mismatch(value, `struct field configEntry.${field} of type ${type}`);
    found[field] = value;
  }
  return { id: String(found.id), address: String(found.address), suffrage: found.non_voter === true ? 1 : 0 };
}

function isField(name: string): name is keyof typeof FIELDS {
  return Object.hasOwn(FIELDS, name);
}

function mismatch(value: unknown, into: string): PeersText {
  const kind = Array.isArray(value) ? 'array' : typeof value === 'boolean' ? 'bool' : typeof value;
  return { kind: 'refused', says: `json: cannot unmarshal ${kind} into Go ${into}` };
}

/** The text up to the end of its first value; all of it where that cannot be told. */
function firstValue(text: string): string {
  if (!/^[[{]/.test(text)) return /^-?\d+(?:\.\d+)?|^"(?:[^"\\]|\\.)*"|^[a-z]+/.exec(text)?.[0] ?? text;
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[[\]{}]/g)) {
    if (token.startsWith('"')) continue;
    depth += token === '[' || token === '{' ? 1 : -1;
    if (depth === 0) return text.slice(0, index + 1);
  }
  return text;
}
