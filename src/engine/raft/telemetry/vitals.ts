import type { Input } from '../core/input.ts';
import type { RaftState } from '../core/state.ts';
import { statusOf } from '../core/status.ts';
import type { LogIndex } from '../core/types.ts';
import type { NodeObserver } from '../runtime/contract.ts';
import { Backlog } from './backlog.ts';

const MAX_READY_BACKLOG_MS = 5000;

/** How a member is doing, from its steps alone: a scrape or probe never calls the state machine. */
export class Vitals implements NodeObserver {
  readonly backlog = new Backlog();
  private state: RaftState | null = null;
  /** What has to be applied before the member counts as caught up after its start. */
  private goal: LogIndex | null = null;

  stepped(before: RaftState, input: Input, after: RaftState): void {
    this.state = after;
    if (after.term !== before.term) {
      this.backlog.cutAt(after.commit);
      if (this.goal !== null && after.lastApplied < this.goal) this.goal = null;
    }
    const message = input.kind === 'message' ? input.message : null;
    const announced = message?.kind === 'heartbeat' && message.term === after.term ? message.newest : null;
    this.goal ??= after.role === 'leader' ? after.log.last : announced;
    this.backlog.update(Math.max(after.commit, announced ?? 0), after.lastApplied);
  }

  /** Null while the member starts. */
  status(): ReturnType<typeof statusOf> | null {
    return this.state === null ? null : statusOf(this.state);
  }

  /** Null when clients can be sent here. */
  whyNotReady(): string | null {
    const status = this.status();
    if (status === null) return 'starting';
    if (status.isRemoved) return 'removed from the cluster';
    if (status.leader === null) return 'no leader';
    const isBehind = status.appliedIndex < (this.goal ?? Infinity) || this.backlog.ageMs > MAX_READY_BACKLOG_MS;
    return isBehind ? `behind the leader: applied up to entry ${status.appliedIndex}` : null;
  }
}
