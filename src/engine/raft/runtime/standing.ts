import { activeConfiguration } from '../core/active-configuration.ts';
import { hasQuorum } from '../core/configuration.ts';
import { confirmedRound } from '../core/rounds.ts';
import type { RaftState } from '../core/state.ts';
import type { Clock } from '../ports/clock.ts';

/** What a heartbeat can carry. */
const MAX_DOUBT_MS = 0xffff_ffff;

/**
 * Since when another member may lead without this leader knowing. A quorum that answers a round had elected nobody else
 * when that round left. Nothing is known of the time since: after a transfer or a restart a voter does not wait for its
 * election timeout, and to a process that stood still, old answers look new. Only reads with a bound on their age rest
 * on this; linearizable reads trust no clock.
 */
export class Standing {
  /** Rounds that no quorum has answered yet, oldest first. */
  private readonly open: { readonly round: number; readonly sentMs: number }[] = [];
  private confirmedMs = Number.NEGATIVE_INFINITY;

  stepped(before: RaftState, after: RaftState, clock: Clock): void {
    if (after.term !== before.term) {
      // Whoever leads in this term was voted for after this moment.
      this.open.length = 0;
      this.confirmedMs = clock.nowMs();
    }
    if (after.leading === null || after.lastRound === before.lastRound) return;
    this.open.push({ round: after.lastRound, sentMs: clock.nowMs() });
    this.confirm(after);
  }

  /** For how long entries may have been committed that this leader knows nothing of: about one heartbeat. */
  doubtMs(state: RaftState, nowMs: number): number {
    if (hasQuorum(activeConfiguration(state), (voter) => voter === state.id)) return 0;
    this.confirm(state);
    return Math.min(MAX_DOUBT_MS, Math.max(0, Math.ceil(nowMs - this.confirmedMs)));
  }

  private confirm(state: RaftState): void {
    const confirmed = confirmedRound(state);
    const stillOpen = this.open.findIndex(({ round }) => round > confirmed);
    const answered = this.open.splice(0, stillOpen === -1 ? this.open.length : stillOpen);
    this.confirmedMs = answered.at(-1)?.sentMs ?? this.confirmedMs;
  }
}
