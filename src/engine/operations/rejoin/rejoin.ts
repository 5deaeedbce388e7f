import { setDataAside } from '../../sites/data.ts';
import { admitJoiner, type BlockOptions, type Joiner } from './blocks.ts';
import { joinHost, type JoinOptions, stopJoiner } from './join.ts';

/** How far a host has got on its way into the cluster. A server counts as `running` until this tool has stopped it. */
type Stage = 'running' | 'stopped' | 'set-aside' | 'unblocked';

/** What a rejoin has changed so far. It is known after a failure too. */
export interface RejoinOutcome {
  /** Where the earlier data is now, or null if none was set aside. */
  keptIn: string | null;
  changedFiles: readonly string[];
  /** The hosts on which its block as an old voter was lifted. */
  unblockedOn: readonly string[];
}

/**
 * Brings a host into a cluster as a new member, whatever it held before. It stops the server, sets its data aside, gives
 * it the members' block of old voters in place of theirs against it, and makes it a voter.
 *
 * Each method first takes the steps before its own that are still due, so a host with old data is never let near the
 * members. A caller uses the earlier methods if it has something to record or to check between two steps.
 */
export class Rejoin {
  readonly outcome: RejoinOutcome = { keptIn: null, changedFiles: [], unblockedOn: [] };

  /** @param stage Where it begins. From `set-aside` on, any data on the host belongs to the new member. */
  constructor(
    private readonly joiner: Joiner,
    private stage: Stage,
    private readonly options: JoinOptions & BlockOptions,
  ) {}

  private async stop(): Promise<void> {
    if (this.stage !== 'running') return;
    const { host, product } = this.joiner.server;
    this.options.progress?.(`stopping ${product.title} on ${host.name}`);
    await stopJoiner(this.joiner.server, this.options);
    this.stage = 'stopped';
  }

  async setAside(): Promise<void> {
    await this.stop();
    if (this.stage !== 'stopped') return;
    const { host, data } = this.joiner.server;
    const { keptIn } = await this.options.gate.overwrite(host.name, () => setDataAside(data, this.options.changeId));
    this.outcome.keptIn = keptIn;
    this.stage = 'set-aside';
  }

  async unblock(): Promise<void> {
    await this.setAside();
    if (this.stage !== 'set-aside') return;
    const { members, beside = [] } = this.options;
    this.outcome.unblockedOn = await admitJoiner(this.joiner, [...members, ...beside], this.options);
    this.stage = 'unblocked';
  }

  /** Returns the id of the new voter. */
  async join(): Promise<string> {
    await this.unblock();
    const { memberId, changedFiles } = await joinHost(this.joiner.server, this.options);
    this.outcome.changedFiles = changedFiles;
    return memberId;
  }
}
