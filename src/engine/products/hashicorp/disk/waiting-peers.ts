import path from 'node:path';
import { UnreadableError } from '../../../errors.ts';
import { finding, type Severity } from '../../../model/finding.ts';
import { isDirectory, isFile, readFileStart } from '../../../system/file-source.ts';
import { configurationProblem, idsAreAddresses, type RaftServer, voterIds } from './configuration.ts';
import { inDirectory, type RaftLayout } from './layout.ts';
import { type ServerStart, type StartEffect, programTitle } from './program.ts';
import { NOT_IN_CONFIGURATION, serverChoices } from './node-id.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { unlessThrown } from '../../../system/or-else.ts';

const MAX_BYTES = 1 << 20;

/** The other facts that decide what the program does with the file. */
export interface PeersFacts {
  /** The id of this server, or null if the data does not have it. */
  memberId: string | null;
  /** Servers of the newest configuration. */
  servers: readonly RaftServer[];
  /** The log has a split command after the newest snapshot. */
  hasChunks: boolean;
}

const NOTHING: StartEffect = { findings: [], start: null };
const UNKNOWN: ServerStart = { starts: null, says: null };

function failsWith(says: string): ServerStart {
  return { starts: false, says, isReported: true };
}

function report(
  rule: string,
  severity: Severity,
  { file, message, fix }: Record<'file' | 'message' | 'fix', string>,
  start: ServerStart | null = null,
): StartEffect {
  return { findings: [finding(rule, severity, message, { file, namesPlace: true, fix })], start };
}

/**
 * Checks a `peers.json` that the server would read at its next start. The server then takes the listed servers as the
 * whole cluster, commits its log and empties it. A file with a wrong form or content keeps the server from starting, or
 * leaves it waiting forever with an emptied log.
 * @see Consul agent/consul/server.go and Nomad nomad/server.go `setupRaft`; Vault physical/raft/raft.go; rqlite
 * store/state.go `RecoverNode`
 */
export function waitingPeers(layout: RaftLayout, known: PeersFacts): StartEffect {
  const { program, root, raft } = layout;
  const facts = { ...known, title: programTitle(layout) };
  if (program === 'hashicorp/raft') return NOTHING; // the library reads it only if the program asks it to
  const file = inDirectory(raft, 'peers.json');
  const isInTheWay = isDirectory(path.join(root, file));
  if (!isInTheWay && !isFile(path.join(root, file))) return misplaced(layout, file);
  const sentinel = file.replace(/json$/, 'info');
  if ((program === 'consul' || program === 'nomad') && !isFile(path.join(root, sentinel))) {
    const message = `${facts.title} deletes ${file} unread at its next start, ` + `because ${sentinel} is missing`;
    const fix = `To have it read, create ${sentinel} as well, which may be empty`;
    return report('peers-json-unread', 'warn', { file, message, fix });
  }
  if (isInTheWay) return refused(file, facts, PARSE_ERRORS[program]);
  const text = readIfPermitted(path.join(root, file), file);
  if (text === null) return NOTHING;
  const peers = readPeersText(text);
  if (peers.kind === 'servers') return checkServerList(file, program, peers.servers, facts);
  if (peers.kind === 'addresses') return listOfAddresses(file, program, facts);
  const detail = peers.says === '' ? '' : `: ${peers.says}`;
  return refused(file, facts, `${PARSE_ERRORS[program]}${detail}`);
}

/** Returns null if the file cannot be read here. The server may run as another user. */
function readIfPermitted(file: string, name: string): string | null {
  return unlessThrown(UnreadableError, () => readFileStart(file, MAX_BYTES, name).toString('utf8'), null);
}

/** What each program prints before the reason. */
const PARSE_ERRORS = {
  consul: 'recovery failed to parse peers.json',
  nomad: 'recovery failed to parse peers.json',
  vault: 'raft recovery failed to parse peers.json',
  rqlite: 'failed to read peers file',
} as const;
type PeersProgram = keyof typeof PARSE_ERRORS;
type TitledFacts = PeersFacts & { readonly title: string };

function refused(file: string, facts: TitledFacts, says: string): StartEffect {
  const { servers } = facts;
  const known = servers.length === 0 || idsAreAddresses(servers) ? '' : `. Its data lists ${serverChoices(servers)}`;
  const message = `${facts.title} does not start while ${file} exists: "${says}"`;
  const fix = `Move ${file} away, or rewrite it: [{"id": "<server id>", "address": "<host>:<Raft port>"}]${known}`;
  return report('peers-json-refused', 'error', { file, message, fix }, failsWith(says));
}

/** While it processes the file, Consul applies the log with a state machine that cannot reassemble a split command. */
function refusedForChunks(file: string): StartEffect {
  const says = 'failed to decode request: unexpected EOF';
  const message =
    `Consul panics at every start while ${file} exists, because a command of ` +
    `more than 512 KiB comes after the newest snapshot: "${says}"`;
  const fix = `Move ${file} away: recover plan makes a cluster of one without it`;
  return report('peers-json-refused', 'error', { file, message, fix }, failsWith(says));
}

/**
 * A list of addresses is the form of raft protocol 2. The protocol is a setting of the server, and the ids only show
 * which one it used before.
 */
function listOfAddresses(file: string, program: PeersProgram, facts: TitledFacts): StartEffect {
  const says = `${PARSE_ERRORS[program]}: json: cannot unmarshal string into Go value of type raft.configEntry`;
  if (!idsAreAddresses(facts.servers) || program === 'vault' || program === 'rqlite') return refused(file, facts, says);
  const message =
    `${file} is a list of addresses, which ${facts.title} reads with raft ` +
    `protocol 2 only; with protocol 3, its default, it does not start: "${says}"`;
  const fix = 'Look up raft_protocol in the configuration of the server';
  return report('peers-json-form', 'warn', { file, message, fix }, UNKNOWN);
}

function checkServerList(file: string, program: PeersProgram, servers: RaftServer[], facts: TitledFacts): StartEffect {
  const problem = configurationError(servers, program);
  if (problem !== null) return refused(file, facts, problem);
  if (facts.hasChunks && program === 'consul') return refusedForChunks(file);
  const names = servers.map(({ id }) => id).join(', ');
  const isOwn = servers.some(({ id, suffrage }) => id === facts.memberId && suffrage === 0);
  if (facts.memberId !== null && !isOwn) {
    const says = NOT_IN_CONFIGURATION;
    const message =
      `${file} names ${names}, and this server is ${facts.memberId}: ` +
      `${facts.title} would empty its log and then wait forever: "${says}"`;
    const fix = `Do not start it. Move ${file} away, or name ${facts.memberId} in it as a voter`;
    return report('peers-json-without-self', 'error', { file, message, fix }, failsWith(says));
  }
  const known = new Set(facts.servers.map(({ id }) => id));
  if (facts.memberId === null && known.size > 0 && !servers.some(({ id }) => known.has(id))) {
    const message =
      `${file} names ${names}; the newest configuration has ` +
      `${[...known].join(', ')}. A server that is not named waits forever`;
    const fix = 'Compare the ids with the one that the server is started with';
    return report('peers-json-unknown-ids', 'warn', { file, message, fix }, UNKNOWN);
  }
  const voters = voterIds(servers);
  if (known.size > 0 && isOtherQuorum(voters, facts.servers)) return otherCluster(file, names, facts);
  const message =
    `${file} is present: at its next start ${facts.title} commits ` +
    `its whole log and takes ${names} as the whole cluster`;
  return { findings: [finding('peers-json-waits', 'info', message, { file, namesPlace: true })], start: null };
}

function isOtherQuorum(voters: readonly string[], servers: readonly RaftServer[]): boolean {
  const now = voterIds(servers);
  return now.length !== voters.length || now.some((id) => !voters.includes(id));
}

/**
 * The file is from a recovery that was started, or was never removed. If several servers each take themselves as the
 * whole cluster, all of them become leader.
 */
function otherCluster(file: string, names: string, facts: TitledFacts): StartEffect {
  const now = facts.servers.map(({ id }) => id).join(', ');
  const message =
    `${file} is present: at its next start ${facts.title} commits its whole log and takes ` +
    `${names} as the whole cluster, which is ${now} by the newest configuration`;
  const fix = `If a recovery was interrupted, finish that. Otherwise move ${file} away before the server is started`;
  return report('peers-json-other-cluster', 'error', { file, message, fix });
}

/** The reason in raft's own words (configuration.go `checkConfiguration`). rqlite also checks the addresses. */
function configurationError(servers: readonly RaftServer[], program: PeersProgram): string | null {
  const parse = PARSE_ERRORS[program];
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

/** Reports a file in a directory where the server does not look for it. */
function misplaced(layout: RaftLayout, right: string): StartEffect {
  const { root, raft } = layout;
  const others = ['peers.json', 'raft/peers.json', 'server/peers.json', 'server/raft/peers.json'];
  const file = others.find((other) => other !== right && isFile(path.join(root, other)));
  if (file === undefined || raft === '') return NOTHING;
  const message = `${programTitle(layout)} never reads ${file}: it looks for ${right}`;
  return report('peers-json-misplaced', 'warn', { file, message, fix: `Move it to ${right}` });
}

/** How raft parses the text of a `peers.json`. */
export type PeersText =
  | { kind: 'servers'; servers: RaftServer[] }
  /** The form of raft protocol 2 and older. */
  | { kind: 'addresses' }
  /** `says` is the message of Go's decoder, or empty if that cannot be predicted. */
  | { kind: 'refused'; says: string };

const FIELDS = { id: 'ID', address: 'Address', non_voter: 'bool' } as const;

/**
 * Parses the file as the server does (hashicorp/raft peersjson.go `ReadConfigJSON`). Go's decoder reads only the first
 * JSON value, ignores the case of keys, and skips unknown keys.
 */
function readPeersText(text: string): PeersText {
  // trim() would also remove a byte order mark, which Go does not treat as whitespace.
  const trimmed = text.replace(/^[ \t\r\n]+/, '');
  if (trimmed === '') return { kind: 'refused', says: 'EOF' };
  const value = tryParseJson(firstValue(trimmed));
  if (value === undefined) return { kind: 'refused', says: '' };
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

/** The text up to the end of its first value, or all of it if that end cannot be found. */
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
