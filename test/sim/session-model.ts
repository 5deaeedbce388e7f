import type { SessionCall } from '../../src/engine/raft/ports/state-machine.ts';

/** Sessions that a simulated cluster keeps: few, so that they end all the time. */
export const MAX_SIM_SESSIONS = 3;

export type SessionOutcome<Result> =
  | { readonly kind: 'opened'; readonly hasEvicted: boolean }
  | { readonly kind: 'expired' | 'forgotten' }
  | { readonly kind: 'done' | 'repeated'; readonly index: number; readonly result: Result };

interface Session<Result> {
  readonly owner: string | undefined;
  usedAt: number;
  lowestOpen: number;
  readonly done: Map<number, { readonly index: number; readonly result: Result }>;
}

/** What client sessions promise, written apart from the table it judges. */
export class SessionModel<Result> {
  private readonly sessions = new Map<string, Session<Result>>();

  take(index: number, call: SessionCall, execute: () => Result): SessionOutcome<Result> {
    if (call.index === 0) {
      this.sessions.set(`${call.generation}/${index}`, {
        owner: call.owner,
        usedAt: index,
        lowestOpen: 0,
        done: new Map(),
      });
      const evicted = [...this.sessions].sort(([, a], [, b]) => b.usedAt - a.usedAt).slice(MAX_SIM_SESSIONS);
      for (const [id] of evicted) this.sessions.delete(id);
      return { kind: 'opened', hasEvicted: evicted.length > 0 };
    }
    const session = this.sessions.get(`${call.generation}/${call.index}`);
    if (session === undefined || session.owner !== call.owner) return { kind: 'expired' };
    if (call.sequence < session.lowestOpen) return { kind: 'forgotten' };
    const earlier = session.done.get(call.sequence);
    if (earlier !== undefined) return { kind: 'repeated', ...earlier };
    const done = { index, result: execute() };
    session.done.set(call.sequence, done);
    session.usedAt = index;
    session.lowestOpen = Math.max(session.lowestOpen, call.lowestOpen);
    return { kind: 'done', ...done };
  }
}
