// Consul and Nomad have no hash of their state, but each server answers a stale read from its own copy. A leader that was
// forced or restored can overwrite entries that a follower has applied, and nothing else shows that afterwards.
import crypto from 'node:crypto';
import { z } from 'zod';
import type { CallOptions, ReplicaComparison } from '../../../live/cluster.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { type HttpAnswer, type HttpClient, NoAnswerError, readAnswer } from '../../../system/http.ts';
import { sleep } from '../../../system/wait.ts';

/** This keeps the check cheap on a slow link. It holds some tens of thousands of Consul's keys. */
const MAX_LISTING_BYTES = 1 << 20;
const ATTEMPTS = 3;
const PAUSE_MS = 500;

interface Table {
  readonly noun: string;
  readonly path: string;
  readonly indexHeader: string;
  /** Reduces the answer to what is the same on all servers. */
  readonly items: z.ZodType<unknown[] | null>;
}

const nomadTable = (noun: string, path: string, item: z.ZodType): Table => ({
  noun,
  path: `/v1/${path}?namespace=*&per_page=500`,
  indexHeader: 'x-nomad-index',
  items: z.array(item).nullable(),
});

const TABLES: Readonly<Record<'consul' | 'nomad', readonly Table[]>> = {
  consul: [
    { noun: 'keys', path: '/v1/kv/?keys', indexHeader: 'x-consul-index', items: z.array(z.string()).nullable() },
  ],
  nomad: [
    nomadTable('variables', 'vars', z.object({ Namespace: z.string(), Path: z.string(), ModifyIndex: z.number() })),
    nomadTable('jobs', 'jobs', z.object({ ID: z.string(), CreateIndex: z.number(), JobModifyIndex: z.number() })),
  ],
};

export interface Listing {
  /** The entry that has last changed the table. */
  readonly index: number;
  readonly digest: string;
}

/** What a server and its leader have answered at about the same time. */
export interface Sample {
  readonly leader: Listing;
  readonly own: Listing;
}

export interface Replicas {
  readonly kind: keyof typeof TABLES;
  readonly client: HttpClient;
  /** The first one passes the requests for the leader on. */
  readonly endpoints: readonly string[];
  readonly withScope: (path: string) => string;
}

/** `LiveCluster.compareWithLeader` for Consul and Nomad. It compares only what the token may list. */
export async function compareReplicas(replicas: Replicas, options: CallOptions): Promise<ReplicaComparison> {
  const found = await Promise.all(TABLES[replicas.kind].map((table) => compareTable(replicas, table, options)));
  return {
    differing: found.flatMap(({ differing }) => differing),
    doubt: found.find(({ doubt }) => doubt !== null)?.doubt ?? null,
  };
}

/**
 * A server that is only behind has an earlier index, and proves nothing. A difference is believed if it is seen twice at
 * equal indexes, because the rights of a token may change in between. A server may be ahead of its leader for a moment,
 * so that is believed only if neither of them moves.
 */
export function judgeSamples(samples: readonly Sample[]): 'same' | 'different' | 'unknown' {
  if (samples.some(({ leader, own }) => own.digest === leader.digest)) return 'same';
  if (samples.filter(({ leader, own }) => own.index === leader.index).length > 1) return 'different';
  const ahead = samples.filter(({ leader, own }) => own.index > leader.index);
  const positions = new Set(ahead.map(({ leader, own }) => `${leader.index} ${own.index}`));
  return ahead.length === ATTEMPTS && positions.size === 1 ? 'different' : 'unknown';
}

async function compareTable(replicas: Replicas, table: Table, options: CallOptions): Promise<ReplicaComparison> {
  const { endpoints } = replicas;
  const read = (endpoint: string, query: string) => readListing(replicas, table, `${endpoint}${query}`, options);
  const readLeader = () => read(endpoints[0] ?? '', replicas.withScope(table.path));
  const readOwn = (endpoint: string) => read(endpoint, `${replicas.withScope(table.path)}&stale`);
  // The leader is asked alone at first, so that a listing that is too large burdens only one server.
  const first = await readLeader();
  if (typeof first === 'string') return { differing: [], doubt: first };

  const samples = new Map(endpoints.map((endpoint) => [endpoint, [] as Sample[]]));
  const withVerdict = (verdict: string): string[] =>
    endpoints.filter((endpoint) => judgeSamples(samples.get(endpoint) ?? []) === verdict);
  for (let attempt = 1; attempt <= ATTEMPTS && withVerdict('unknown').length > 0; attempt += 1) {
    if (attempt > 1) await sleep(PAUSE_MS);
    const asked = withVerdict('unknown');
    const [leader, ...answers] = await Promise.all([attempt === 1 ? first : readLeader(), ...asked.map(readOwn)]);
    for (const [at, own] of answers.entries())
      if (typeof own !== 'string' && typeof leader !== 'string') samples.get(asked[at] ?? '')?.push({ leader, own });
  }
  const [unsure] = withVerdict('unknown');
  return {
    differing: withVerdict('different').map((endpoint) => ({ endpoint, what: table.noun })),
    doubt: unsure === undefined ? null : `${unsure} did not list its ${table.noun} at the same entry as its leader`,
  };
}

/** Returns the reason instead if there is no listing. */
async function readListing(
  { client }: Replicas,
  { noun, indexHeader, items }: Table,
  url: string,
  { timeoutMs }: CallOptions,
): Promise<Listing | string> {
  let answer: HttpAnswer;
  try {
    answer = await readAnswer(await client.open(url, { timeoutMs, isFrequent: true }), MAX_LISTING_BYTES);
  } catch (error) {
    if (error instanceof NoAnswerError) return `the ${noun} could not be listed, because ${error.message}`;
    throw error;
  }
  // Consul has this status for an empty list, and Nomad before 1.4 for its variables.
  const isEmpty = answer.status === 404;
  const listed = items.safeParse(isEmpty ? [] : tryParseJson(answer.body));
  if (!listed.success || (answer.status !== 200 && !isEmpty))
    return answer.status === 403 ? `the token may not list the ${noun}` : `the ${noun} could not be listed`;
  const digest = crypto.createHash('sha256').update(JSON.stringify(listed.data ?? []));
  return { index: Number(answer.headers[indexHeader] ?? 0), digest: digest.digest('hex') };
}
