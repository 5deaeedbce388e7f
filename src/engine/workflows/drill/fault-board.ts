import { setTimeout as sleep } from 'node:timers/promises';
import type { LinkFault } from '../lab/faults.ts';
import type { Link, Order } from '../lab/orders.ts';
import { type Fault, showFault } from './fault.ts';
import type { Begun } from './leadership.ts';
import { pickOne } from './random.ts';
import type { LabStage } from './stage/lab-stage.ts';

/** A fault that is in force, and whom it hits. */
interface Active {
  readonly fault: Fault;
  readonly members: readonly string[];
  /** Flapping only: whether it is cut just now. */
  isCut: boolean;
}

type MemberFaults = Extract<Order, { kind: 'faults' }>['faults'];
type Signal = Extract<Order, { kind: 'kill' }>['signal'];

/** Faults that are a signal to the process. */
const SIGNALS: Partial<Record<Fault['kind'], Signal>> = { kill: 'SIGKILL', stop: 'SIGTERM', pause: 'SIGSTOP' };

/**
 * Begins and ends faults. Several may be in force at once: what hits a link or a member is worked out anew at each
 * change.
 */
export class FaultBoard {
  private readonly active = new Set<Active>();

  constructor(private readonly stage: LabStage) {}

  /**
   * Carries out a list of faults, each at its time, and settles when the last one is over. Gives when each began, and
   * whom it hit.
   */
  async carryOut(faults: readonly Fault[]): Promise<Begun[]> {
    const startMs = this.stage.nowMs();
    return Promise.all(
      faults.map(async (fault) => {
        await this.stage.pause(Math.max(0, startMs + fault.atMs - this.stage.nowMs()));
        return this.inject(fault);
      }),
    );
  }

  /** One fault, from its beginning to its end. */
  private async inject(fault: Fault): Promise<Begun> {
    const members = await this.targetsOf(fault);
    const what = `${showFault(fault)}${members.join(', ') === fault.target ? '' : ` (${members.join(', ')})`}`;
    const entry: Active = { fault, members, isCut: true };
    this.active.add(entry);
    const atMs = this.stage.recorder.fault(what);
    this.stage.options.history.fault(fault.kind, what, 'start');
    try {
      await this.begin(entry);
      await this.hold(entry);
    } finally {
      this.active.delete(entry);
      this.stage.recorder.fault(`end: ${what}`);
      this.stage.options.history.fault(fault.kind, what, 'end');
    }
    await this.finish(entry);
    return { fault, atMs, members };
  }

  private async targetsOf(fault: Fault): Promise<string[]> {
    const { members, options } = this.stage;
    if (fault.target === 'all') return [...members];
    if (members.includes(fault.target)) return [fault.target];
    const leader = await this.stage.leader();
    if (fault.target === 'leader') return [leader];
    const others = members.filter((id) => id !== leader);
    return fault.target === 'followers' ? others : [pickOne(others, options.random)];
  }

  private async begin({ fault, members }: Active): Promise<void> {
    const signal = SIGNALS[fault.kind];
    await (signal === undefined ? this.set() : this.signal(members, signal));
  }

  private async signal(members: readonly string[], signal: Signal): Promise<void> {
    await this.stage.order({ kind: 'kill', ids: [...members], signal });
  }

  private async hold(entry: Active): Promise<void> {
    const { fault, members } = entry;
    const endsAt = this.stage.nowMs() + fault.forMs;
    if (fault.kind === 'flapping') {
      while (this.stage.nowMs() < endsAt) {
        await this.stage.pause(Math.min(fault.everyMs / 2, endsAt - this.stage.nowMs()));
        entry.isCut = !entry.isCut;
        await this.set();
      }
    } else if (fault.kind === 'restart-storm') {
      while (this.stage.nowMs() < endsAt) {
        await this.signal(members, 'SIGKILL');
        await sleep(50);
        await this.revive(members);
        await this.stage.pause(Math.min(fault.everyMs, Math.max(0, endsAt - this.stage.nowMs())));
      }
    } else {
      await this.stage.pause(fault.forMs);
    }
  }

  private async finish({ fault, members }: Active): Promise<void> {
    if (fault.kind === 'pause') await this.signal(members, 'SIGCONT');
    else if (!['kill', 'stop', 'restart-storm'].includes(fault.kind)) await this.set();
    await this.revive(members);
  }

  /** Starts what does not run: killed, or ended by itself because its disk failed. */
  private async revive(members: readonly string[]): Promise<void> {
    const { members: all } = await this.stage.status();
    for (const entry of all) if (members.includes(entry.id) && entry.pid === null) await this.stage.start(entry.id);
  }

  /** Tells the lab what is in force now, of every link and every member. */
  private async set(): Promise<void> {
    const byFault = new Map<string, { fault: LinkFault; links: Link[] }>();
    for (const from of this.stage.members) {
      for (const to of this.stage.members) {
        if (from === to) continue;
        const fault = this.linkFault(from, to);
        const key = JSON.stringify(fault);
        const entry = byFault.get(key) ?? { fault, links: [] };
        entry.links.push({ from, to });
        byFault.set(key, entry);
      }
    }
    for (const { fault, links } of byFault.values()) await this.stage.order({ kind: 'links', links, fault });
    for (const id of this.stage.members) await this.stage.order({ kind: 'faults', id, faults: this.memberFaults(id) });
  }

  private linkFault(from: string, to: string): LinkFault {
    const merged: { -readonly [K in keyof LinkFault]: LinkFault[K] } = {
      mode: null,
      stalls: 'both',
      delayMs: 0,
      jitterMs: 0,
      bytesPerSecond: null,
    };
    for (const { fault, members, isCut } of this.active) {
      const touches = members.includes(from) || members.includes(to);
      if (fault.kind === 'disconnect' && touches) merged.mode = merged.mode === 'cut' ? 'cut' : fault.how;
      if (fault.kind === 'one-way' && members.includes(from)) merged.mode = 'cut';
      if (fault.kind === 'flapping' && isCut && touches) merged.mode = 'cut';
      if (fault.kind === 'split') {
        const [one, other] = [from, to].map((id) => partOf(fault.sizes, id, members, this.stage.members));
        if (one !== other) merged.mode = merged.mode === 'cut' ? 'cut' : fault.how;
      }
      if (fault.kind === 'delay' && touches) {
        merged.delayMs = Math.min(60_000, merged.delayMs + fault.delayMs);
        merged.jitterMs = Math.max(merged.jitterMs, fault.jitterMs);
        merged.bytesPerSecond ??= fault.bytesPerSecond;
      }
    }
    return merged;
  }

  private memberFaults(id: string): MemberFaults {
    const mine = [...this.active].filter((entry) => entry.members.includes(id)).map((entry) => entry.fault);
    const disk = new Map<string, NonNullable<MemberFaults['disk']>[number]>();
    for (const fault of mine)
      if (fault.kind === 'disk')
        for (const part of fault.parts)
          disk.set(part, { part, delayMs: fault.delayMs, fails: fault.fails, lands: fault.lands });
    const clock = mine.find((fault) => fault.kind === 'clock');
    return {
      messages: mine.flatMap((fault) =>
        fault.kind === 'messages' ? [{ action: fault.action, chance: fault.chance, kinds: fault.messageKinds }] : [],
      ),
      disk: [...disk.values()],
      ...(clock === undefined ? {} : { clock: { rate: clock.rate, wallOffsetMs: clock.wallOffsetMs } }),
    };
  }
}

/** In which part of a split a member is: the targets fill the last part, the others the parts before it, in order. */
export function partOf(
  sizes: readonly number[],
  id: string,
  targets: readonly string[],
  members: readonly string[],
): number {
  const others = members.filter((member) => !targets.includes(member));
  const place = [...others, ...members.filter((member) => targets.includes(member))].indexOf(id);
  let end = 0;
  return sizes.findIndex((size) => place < (end += size));
}
