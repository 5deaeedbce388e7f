import type { LogIndex } from '../core/types.ts';

/** Heartbeats that wait for the state machine: two seconds of them. */
const MAX_AWAITED = 64;

/**
 * How old the state of this member may be. The leader says with each heartbeat what may be committed by then: the state
 * is as fresh as the newest heartbeat up to which everything is applied. To hear the leader is not enough, for entries
 * come another way.
 */
export class Freshness {
  /** In the order in which they came. */
  private readonly awaited: { readonly upTo: LogIndex; readonly atMs: number }[] = [];
  private freshMs: number | null = null;

  heard(upTo: LogIndex, atMs: number, appliedIndex: LogIndex): void {
    if (this.awaited.length < MAX_AWAITED) this.awaited.push({ upTo, atMs });
    this.advanced(appliedIndex);
  }

  advanced(appliedIndex: LogIndex): void {
    const open = this.awaited.findIndex(({ upTo }) => upTo > appliedIndex);
    const done = this.awaited.splice(0, open === -1 ? this.awaited.length : open);
    for (const { atMs } of done) this.freshMs = Math.max(this.freshMs ?? atMs, atMs);
  }

  get isBehind(): boolean {
    return this.awaited.length > 0;
  }

  /** Null: never fresh since the start. */
  ageMs(nowMs: number): number | null {
    return this.freshMs === null ? null : nowMs - this.freshMs;
  }
}
