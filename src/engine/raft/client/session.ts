import { FEATURE_LEVELS } from '../core/configuration.ts';
import { MAX_OPEN_CALLS, type SessionCall } from '../ports/session.ts';
import { CallError, type NodeStatus } from '../ports/node-api.ts';
import type { Done } from './proposal-pipe.ts';
import { Deadline } from './retry.ts';
import type { Timing } from './timing.ts';

type Opened = Pick<SessionCall, 'generation' | 'index'>;

/**
 * A client's session: numbers its calls, so that an attempt whose outcome is unknown can be made again and is done once.
 * Opened with the first call, and anew when the cluster has ended it. More calls than the cluster keeps answers for wait
 * here.
 */
export class ClientSession {
  private opened: Promise<Opened> | null = null;
  private lastSequence = 0;
  private readonly open = new Set<number>();
  private readonly waiting = new Set<() => void>();

  constructor(
    private readonly pace: Timing,
    private readonly status: (timeoutMs: number) => Promise<NodeStatus>,
    /** Makes attempts until the outcome is known, or time is up. */
    private readonly send: (command: Uint8Array, call: SessionCall, timeoutMs: number) => Promise<Done>,
  ) {}

  async propose(command: Uint8Array, timeoutMs: number): Promise<Done> {
    const deadline = new Deadline(this.pace, timeoutMs);
    for (;;) {
      const opened = (this.opened ??= this.begin(deadline.remainingMs));
      const id = await opened.catch((error: unknown) => {
        if (this.opened === opened) this.opened = null;
        // What opening came to says nothing of the command, which was never sent.
        throw error instanceof CallError ? new CallError('failed', error.rule, error.message, error.leader) : error;
      });
      while (this.room <= 0) {
        if (deadline.isOver) throw new CallError('failed', 'timeout', 'earlier calls of this session are still open');
        await this.waitForRoom(deadline);
      }
      if (this.opened !== opened) continue; // another call found out that it has ended
      const sequence = (this.lastSequence += 1);
      this.open.add(sequence);
      try {
        const lowestOpen = Math.min(...this.open);
        return await this.send(command, { ...id, sequence, lowestOpen }, Math.max(1, deadline.remainingMs));
      } catch (error) {
        if (!(error instanceof CallError) || error.rule !== 'session-expired') throw error;
        if (this.opened === opened) this.opened = null;
        if (error.outcome === 'unknown' || deadline.isOver) throw error;
      } finally {
        this.open.delete(sequence);
        this.wake();
      }
    }
  }

  /** The cluster keeps every answer from the oldest open call on, also those of later calls that have ended. */
  private get room(): number {
    const [oldest = this.lastSequence + 1] = this.open;
    return oldest + MAX_OPEN_CALLS - 1 - this.lastSequence;
  }

  private waitForRoom(deadline: Deadline): Promise<void> {
    return new Promise((resolve) => {
      const goOn = (): void => {
        this.waiting.delete(goOn);
        callOff();
        resolve();
      };
      const callOff = this.pace.after(deadline.remainingMs, goOn);
      this.waiting.add(goOn);
    });
  }

  private wake(): void {
    let { room } = this;
    for (const goOn of this.waiting) {
      if (room-- <= 0) return;
      goOn();
    }
  }

  private async begin(timeoutMs: number): Promise<Opened> {
    const deadline = new Deadline(this.pace, timeoutMs);
    // Older software would pass over what it does not know, and take the call for a plain command.
    const { featureLevel, generation } = await this.status(timeoutMs);
    if (featureLevel < FEATURE_LEVELS.sessions)
      throw new CallError('failed', 'no-sessions', 'this cluster has no client sessions yet: see upgrade enable');
    const call = { generation, index: 0, sequence: 0, lowestOpen: 0 };
    const { index } = await this.send(new Uint8Array(0), call, Math.max(1, deadline.remainingMs));
    return { generation, index };
  }
}
