// Finds out how far a cluster of Consul or Nomad has committed.
import { z } from 'zod';
import type { CommitAnswer, CommitProof } from '../../../live/status-reader.ts';
import type { HttpAnswer } from '../../../system/http.ts';
import { APIS, parseAs } from './api.ts';
import { askAgent } from './ask-endpoint.ts';
import { errorText, toDenial } from './failures.ts';
import type { FrequentApi } from './frequent-api.ts';

const ASK_AGAIN_MS = 30_000;
const SELF = '/v1/agent/self';
const LAST_INDEX = z.object({ stats: z.object({ raft: z.object({ lastlogindex: z.coerce.number() }) }) });
/** The leader answers this with the index of the last change to any key. A list leaves out what a token may not read. */
const KEYS_PROBE = '/v1/kv/raft-inspector-probe/?keys&consistent';
/** Go prints a duration below one second with one of these units. */
const IN_CONTACT = z.object({
  stats: z.object({ raft: z.object({ lastcontact: z.string().regex(/^[\d.]+[nµm]s$/) }) }),
});
const REPORT = z.object({
  servers: z.array(
    z.object({
      id: z.string(),
      leader: z.boolean(),
      healthy: z.boolean(),
      lastcontact: z.string(),
      lastindex: z.number(),
    }),
  ),
});

/** A version of autopilot's report, and when it was last asked for by the monotonic clock. */
interface Sighting {
  readonly version: string;
  readonly askedAt: number;
}

export class AgentCommits {
  /** The end of the leader's log when its term was first seen. It may not have applied the earlier terms by then. */
  private inherited = { term: -1, index: 0 };
  /** The last three versions that each endpoint has shown, the newest first. */
  private readonly sightings = new Map<string, Sighting[]>();
  private deniedAt = -Infinity;

  constructor(
    private readonly kind: 'consul' | 'nomad',
    private readonly api: FrequentApi,
  ) {}

  examine(endpoint: string, timeoutMs: number) {
    return this.api.examine(endpoint, timeoutMs, (get, learn) => askAgent(this.kind, get, learn));
  }

  async ask(endpoint: string, timeoutMs: number): Promise<CommitAnswer> {
    const product = APIS[this.kind];
    const { state, answerTo } = await this.examine(endpoint, timeoutMs);
    const own = answerTo(SELF);
    if (own?.status === 403 || own?.status === 401)
      return {
        state,
        proof: null,
        denial: toDenial('read the applied index', errorText(own.body), product, { path: SELF }),
      };
    const { index, term } = state;
    if (state.state !== 'serving' || index === null || term == null) return { state, proof: null };
    if (!state.isLeader) return { state, proof: await this.askFollower(endpoint, index, own, timeoutMs) };

    const lastIndex = parseAs(LAST_INDEX, own)?.stats.raft.lastlogindex ?? index;
    if (term !== this.inherited.term || lastIndex < this.inherited.index) this.inherited = { term, index: lastIndex };
    const proof = { index: Math.max(index, this.inherited.index), ageMs: 0 };
    const address = parseAs(z.string(), answerTo(product.leader.path));
    return { state, proof: (await this.isStillLeader(endpoint, address, timeoutMs)) ? proof : null };
  }

  /** Only Consul has a read for which the leader asks its followers. A deposed one passes it on to its successor. */
  private async isStillLeader(endpoint: string, address: string | null, timeoutMs: number): Promise<boolean> {
    const { leader, probe } = APIS[this.kind];
    const agrees = async (other: string): Promise<boolean | null> => {
      const named = parseAs(z.string(), await this.api.get(other, leader.path, timeoutMs));
      return named ? named === address : null;
    };
    if (this.kind === 'nomad') return this.api.isBorneOut(endpoint, agrees);
    return (await this.api.get(endpoint, probe, timeoutMs))?.status === 200 && (await agrees(endpoint)) === true;
  }

  private async askFollower(
    endpoint: string,
    index: number,
    own: HttpAnswer | null,
    timeoutMs: number,
  ): Promise<CommitProof | null> {
    const product = APIS[this.kind];
    const askedAt = performance.now();
    // Consul logs each denial, so the report is asked for again only now and then.
    if (askedAt - this.deniedAt > ASK_AGAIN_MS) {
      const report = await this.api.get(endpoint, product.health, timeoutMs);
      if (report?.status !== 403) return this.readReport(endpoint, report, askedAt);
      this.deniedAt = askedAt;
    }
    if (this.kind !== 'consul' || parseAs(IN_CONTACT, own) === null) return null;
    const answer = await this.api.get(endpoint, KEYS_PROBE, timeoutMs);
    const keysIndex = Number(answer?.headers['x-consul-index']);
    // A list without a key has the status 404, and a denied one has no index.
    const hasIndex = (answer?.status === 200 || answer?.status === 404) && Number.isSafeInteger(keysIndex);
    if (!hasIndex && (await this.api.get(endpoint, product.probe, timeoutMs))?.status !== 200) return null;
    const message = `the token may not read how far the leader has committed. ${hasIndex ? 'The leader confirms only that no change to a key is missing; for other writes' : 'For that'}, the backup relies on a follower that hears from its leader`;
    const hint = `Give the token ${product.right({ path: product.health })}, or name the endpoints of all servers`;
    return { index: hasIndex ? Math.max(index, keysIndex) : index, ageMs: 0, doubt: { message, hint } };
  }

  /**
   * A follower passes on the leader's report, which is renewed every few seconds and has no time. One that has changed
   * twice since an earlier question was collected after that question.
   */
  private readReport(endpoint: string, report: HttpAnswer | null, askedAt: number): CommitProof | null {
    const servers = parseAs(REPORT, report)?.servers ?? [];
    const leader = servers.find((server) => server.leader && server.healthy);
    if (leader === undefined) return null;
    const version = servers
      .map(({ id, lastcontact }) => `${id} ${lastcontact}`)
      .sort()
      .join();
    const earlier = (this.sightings.get(endpoint) ?? []).filter((sighting) => sighting.version !== version);
    this.sightings.set(endpoint, [{ version, askedAt }, ...earlier.slice(0, 2)]);
    const [, before] = earlier;
    return before === undefined ? null : { index: leader.lastindex, ageMs: askedAt - before.askedAt };
  }
}
