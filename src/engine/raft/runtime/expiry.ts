import type { Clock, Timer } from '../ports/clock.ts';
import type { Lease, StateMachine } from '../ports/state-machine.ts';

const LOOK_MS = 1000;

/**
 * Ends leases that were not renewed, through a command, so that all members agree. It runs only on the leader, by its
 * monotonic clock. A new leader has not seen the renewals, so it gives each lease its full time again.
 */
export class Expiry {
  private readonly seen = new Map<string, { readonly revision: number; readonly endsAtMs: number }>();
  private term: number | null = null;
  private isAsked = false;
  private timer: Timer | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly leases: NonNullable<StateMachine['leases']>,
    /** Returns the term in which this member is the leader, or null. */
    private readonly leadingTerm: () => number | null,
    private readonly propose: (command: Uint8Array) => Promise<unknown>,
    private readonly maxCommandBytes: number,
  ) {}

  start(): void {
    this.timer = this.clock.after(LOOK_MS, () => {
      const term = this.leadingTerm();
      if (term !== this.term) this.seen.clear();
      this.term = term;
      if (term !== null) this.look();
      this.start();
    });
  }

  stop(): void {
    this.timer?.cancel();
  }

  private look(): void {
    const nowMs = this.clock.nowMs();
    const due: Lease[] = [];
    let count = 0;
    for (const lease of this.leases.all()) {
      count += 1;
      const known = this.seen.get(lease.key);
      if (known?.revision !== lease.revision)
        this.seen.set(lease.key, { revision: lease.revision, endsAtMs: nowMs + lease.ttlMs });
      else if (known.endsAtMs <= nowMs) due.push(lease);
    }
    if (this.seen.size > 2 * count + 1000) this.forgetEnded();
    if (due.length === 0 || this.isAsked) return;
    this.isAsked = true;
    this.propose(this.commandFor(due))
      .catch(() => undefined) // the next look finds what is left
      .finally(() => (this.isAsked = false));
  }

  /**
   * Includes only as many leases as fit. A command that is too large would be refused every time, and no lease would
   * end.
   */
  private commandFor(due: readonly Lease[]): Uint8Array {
    const command = this.leases.expire(due);
    const fits = command.length <= this.maxCommandBytes || due.length === 1;
    return fits ? command : this.commandFor(due.slice(0, due.length >> 1));
  }

  private forgetEnded(): void {
    const there = new Set([...this.leases.all()].map(({ key }) => key));
    for (const key of this.seen.keys()) if (!there.has(key)) this.seen.delete(key);
  }
}
