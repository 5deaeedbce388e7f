// Finds out how far a cluster of Vault has committed. Each node shows its index and its active node without a token.
import { z } from 'zod';
import type { CommitAnswer } from '../../../live/status-reader.ts';
import { APIS, parseAnswer, parseAs } from './api.ts';
import { askVault, type Get } from './ask-endpoint.ts';
import type { FrequentApi } from './frequent-api.ts';

const LEADER_PATH = APIS.vault.leader.path;
const LEADER = z.object({
  isself: z.boolean().default(false),
  leaderaddress: z.string().default(''),
  leaderclusteraddress: z.string().default(''),
  raftappliedindex: z.number(),
});
const ORIGIN = z.url({ protocol: /^https?$/ }).transform((url) => new URL(url).origin);
/** From this number of members on, they show whether the active node has a majority. */
const WITNESSES = 3;

type LeaderAnswer = z.output<typeof LEADER>;

export class VaultCommits {
  constructor(private readonly api: FrequentApi) {}

  /** The calls that need a token would fill the audit log, so they are made only if nothing else can tell. */
  examine(endpoint: string, timeoutMs: number) {
    const hasWitnesses = this.api.namedMembers >= WITNESSES;
    return this.api.examine(endpoint, timeoutMs, async (get, learn) => {
      const quietly: Get = async (path) => (path === APIS.vault.configuration ? null : get(path));
      await askVault(hasWitnesses ? quietly : get, (facts) =>
        // Without those calls, a standby cannot show that it has an active node. The proof does that.
        learn(hasWitnesses && facts.state === 'no-leader' ? { state: 'serving' } : facts),
      );
    });
  }

  async ask(endpoint: string, timeoutMs: number): Promise<CommitAnswer> {
    const { state, answerTo } = await this.examine(endpoint, timeoutMs);
    const own = parseAs(LEADER, answerTo(LEADER_PATH));
    if (state.state !== 'serving' || own === null) return { state, proof: null };
    const active = own.isself ? own : await this.askActive(own, state.clusterId, timeoutMs);
    if (active === null) return { state, proof: null };
    // A node can go on calling itself active after the others have elected another.
    const isActive = await this.api.isBorneOut(endpoint, async (other) => {
      const said = parseAs(LEADER, await this.api.get(other, LEADER_PATH, timeoutMs));
      if (said === null || said.leaderclusteraddress === active.leaderclusteraddress) return said && true;
      return said.raftappliedindex > active.raftappliedindex ? false : null;
    });
    return { state, proof: isActive ? { index: active.raftappliedindex, ageMs: 0 } : null };
  }

  private async askActive(standby: LeaderAnswer, clusterId: string | null, timeoutMs: number) {
    const origin = ORIGIN.safeParse(standby.leaderaddress).data;
    if (origin === undefined) return null;
    const [{ path, read }] = APIS.vault.identity;
    const [identity, leader] = await Promise.all(
      [path, LEADER_PATH].map((each) => this.api.get(origin, each, timeoutMs)),
    );
    const active = parseAs(LEADER, leader ?? null);
    const isSameCluster = read(parseAnswer(identity?.body ?? '')) === clusterId;
    return active?.isself === true && isSameCluster && active.raftappliedindex >= standby.raftappliedindex
      ? active
      : null;
  }
}
