import assert from 'node:assert/strict';
import type { LiveCluster } from '../../src/engine/live/cluster.ts';
import { pause } from './pause.ts';

const ATTEMPTS = 10;

/** Writes key after key as clients do: each is asked for again until it is answered. */
export class RetryingWriter {
  private isOver = false;
  private written = 0;
  private readonly writing: Promise<void>;

  constructor(private readonly cluster: LiveCluster) {
    this.writing = this.work();
    this.writing.catch(() => undefined); // `end` tells
  }

  /** Every write was taken in the end, and each one can be read. @throws {Error} When one was given up. */
  async end(): Promise<void> {
    this.isOver = true;
    await this.writing;
    assert.ok(this.written > 0);
    const read = { level: { kind: 'linearizable' }, timeoutMs: 5000 } as const;
    let next = 0;
    const check = async (): Promise<void> => {
      for (let at = next++; at < this.written; at = next++) {
        const { found } = await this.cluster.kv().get(keyOf(at), read);
        assert.equal(Buffer.from(found?.value ?? []).toString(), 'x', `the acknowledged write ${at} is lost`);
      }
    };
    await Promise.all(Array.from({ length: 16 }, check));
    await this.cluster.close();
  }

  private async work(): Promise<void> {
    for (; !this.isOver; this.written += 1) {
      for (let attempt = 1; ; attempt += 1)
        try {
          await this.cluster.kv().put(keyOf(this.written), Buffer.from('x'), { timeoutMs: 2000 });
          break;
        } catch (error) {
          if (attempt === ATTEMPTS) throw error;
          await pause(50);
        }
      await pause(5);
    }
  }
}

const keyOf = (at: number): Uint8Array => Buffer.from(`load/${at}`);
