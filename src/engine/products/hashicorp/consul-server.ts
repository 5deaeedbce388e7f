import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { UnreachableError } from '../../errors.ts';
import {
  type AskedProgram,
  ChildServer,
  findProgram,
  type FoundProgram,
  type Guard,
  type Launch,
  type StartedServer,
  withoutVariables,
} from '../../live/servers/child-server.ts';
import type { DrillMember, ServerStatus } from '../../live/servers/driver.ts';
import { HttpClient, readAnswer } from '../../system/http.ts';

const READY_MS = 60_000;
const STATUS_MS = 1000;
/** A drill reads all of its keys in one response. Node cannot hold a much longer string. */
const MAX_ANSWER_BYTES = 500 * 1024 * 1024;

/** How a server of Consul or Nomad is started. */
export interface AgentOptions extends FoundProgram, DrillMember {
  /** Additional command-line arguments. */
  readonly extra?: readonly string[] | undefined;
  /** False for the servers of a new cluster, which have no leader until a majority of them runs. */
  readonly awaitLeader: boolean;
  readonly readyMs?: number | undefined;
  readonly launch?: Launch | undefined;
  readonly guard?: Guard | null | undefined;
}

interface AgentSelf {
  readonly Stats?: {
    readonly consul?: { readonly leader_addr?: string };
    readonly raft?: Partial<Record<'state' | 'term' | 'commit_index' | 'applied_index', string>>;
  };
}

/** Looks for `binary`, then for `CONSUL_BINARY`, then on PATH. */
export function findConsul(binary?: string | AskedProgram, env = process.env): Promise<FoundProgram | null> {
  return findProgram(binary ?? (env['CONSUL_BINARY'] || 'consul'), ['version'], /Consul v?(\d+\.\d+\.\d+\S*)/, env);
}

/**
 * Starts a Consul server that is bound to 127.0.0.1, so that its gossip cannot leave this machine.
 * @throws {UnreachableError} When it does not start. The message includes the end of its log.
 */
export async function startConsul(options: AgentOptions): Promise<StartedServer> {
  const { ports, extra = [], guard = null, launch = ChildServer.launch } = options;
  const [major = 0, minor = 0] = options.version.split('.').map(Number);
  const flags = {
    '-data-dir': options.dataDir,
    '-node': options.name,
    '-bind': '127.0.0.1',
    '-client': '127.0.0.1',
    '-log-level': 'warn',
    '-http-port': String(ports.client),
    '-server-port': String(ports.peer),
    '-serf-lan-port': String(ports.gossip),
    '-serf-wan-port': '-1',
    '-dns-port': '-1',
    '-grpc-port': '-1',
    ...((major > 1 || minor >= 14) && { '-grpc-tls-port': '-1' }),
    ...(guard !== null && { '-http-port': '-1', '-config-file': writeGuardSettings(guard, major > 1 || minor >= 12) }),
  };
  const child = await launch(
    'consul',
    options.binary,
    // Without this setting, Consul asks HashiCorp whether there is a newer version.
    ['agent', '-server', '-hcl=disable_update_check = true', ...Object.entries(flags).flat(), ...extra],
    // An Enterprise server needs its licence.
    { env: withoutVariables(/^CONSUL_(?!LICENSE)/), ports: [ports.client] },
  );
  const url = `http://127.0.0.1:${ports.client}`;
  await child.ready(async () => {
    const leader = await consulGet<string>(url, '/v1/status/leader', STATUS_MS).catch(() => null);
    return leader !== null && (leader !== '' || !options.awaitLeader);
  }, options.readyMs ?? READY_MS);
  return Object.assign(child, { endpoints: [url] });
}

/** Nobody else may join the gossip of a guarded server, because it would make such a node a member. */
export function makeGossipKey(): string {
  return crypto.randomBytes(32).toString('base64');
}

/** The settings cover the port for other servers too. They are in a file, because everybody can see the arguments. */
function writeGuardSettings({ ports, files }: Guard, hasTlsBlock: boolean): string {
  const demands = { verify_incoming: true, verify_outgoing: true };
  const defaults = { ca_file: files.ca, cert_file: files.certificate, key_file: files.key, ...demands };
  const settings = {
    ports: { https: ports[0] },
    encrypt: makeGossipKey(),
    ...(hasTlsBlock ? { tls: { defaults } } : defaults),
  };
  const file = path.join(path.dirname(files.key), 'consul.json');
  fs.writeFileSync(file, JSON.stringify(settings), { mode: 0o600 });
  return file;
}

/** `leader` is the leader's Raft address. @throws {UnreachableError} */
export async function readRaftStatus(url: string, timeoutMs: number): Promise<Omit<ServerStatus, 'self'>> {
  const { raft = {}, consul = {} } = (await consulGet<AgentSelf>(url, '/v1/agent/self', timeoutMs))?.Stats ?? {};
  const toNumber = (text: string | undefined): number | null => (text === undefined ? null : Number(text));
  return {
    leader: consul.leader_addr ?? null,
    role: raft.state ? (raft.state.toLowerCase() as ServerStatus['role']) : null,
    term: toNumber(raft.term),
    commitIndex: toNumber(raft.commit_index),
    appliedIndex: toNumber(raft.applied_index),
  };
}

/** Reads JSON from the HTTP API. Returns null for 404, as for a prefix without keys. @throws {UnreachableError} */
export async function consulGet<T>(url: string, route: string, timeoutMs: number): Promise<T | null> {
  try {
    const response = await new HttpClient().open(`${url}${route}`, { timeoutMs });
    const { status, body } = await readAnswer(response, MAX_ANSWER_BYTES);
    if (status === 200) return JSON.parse(body) as T;
    if (status === 404) return null;
    throw new Error(`${status} ${body.slice(0, 200)}`);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new UnreachableError(`${route}: ${reason}`, "Check the server's log", { cause });
  }
}
