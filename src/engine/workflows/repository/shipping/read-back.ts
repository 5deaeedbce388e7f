// Reads back what the newest restore depends on, because a listing does not show damage.
import { sleep } from '../../../system/wait.ts';
import { readCatalog } from '../catalog.ts';
import { type DamagedObject, recordDamage } from '../damage.ts';
import { readStoredSnapshot } from '../fetch.ts';
import { findNewest } from '../history/target.ts';
import { isFuture, isUsable } from '../history/types.ts';
import type { ReadBackPromise } from '../lease.ts';
import { listHistory } from '../list-log.ts';
import type { ObjectStore } from '../object-store.ts';
import { catchDamage, readStored } from '../read-log.ts';
import { Background } from './background.ts';
import type { Problem } from './shipper.ts';

/** A pass never reads faster than this. */
const BYTES_PER_MS = (8 << 20) / 1000;
/** The pause after a pass keeps the average below 32 KiB and one object a second, within these limits. */
const PAUSE_MS_PER_BYTE = 1000 / (32 << 10);
const PAUSE_MS_PER_OBJECT = 1000;
const MIN_PAUSE_MS = 60_000;
const MAX_PAUSE_MS = 24 * 3_600_000;
/** The next pass may take this much longer than the last, because the log has grown or the shipper was restarted. */
const SLACK_MS = 10 * 60_000;

export class ReadBack {
  readonly background = new Background();
  /** What the lease says. Null until this process has the lease. */
  promise: ReadBackPromise | null = null;
  /** By the monotonic clock. */
  private dueAt = Infinity;
  private found: DamagedObject[] = [];

  constructor(
    private readonly store: ObjectStore,
    private readonly isWanted: () => boolean,
  ) {}

  /**
   * Keeps the schedule of the shipper before, so that a restart neither repeats nor puts off a pass.
   * @param written The snapshot that this shipper has just stored, on which alone the newest restore now depends.
   */
  begin(earlier: ReadBackPromise | null, written?: { readonly bytes: number }): void {
    const nowMs = Date.now();
    if (written !== undefined) this.promise = promiseAfter(nowMs, written.bytes, 1, 0);
    else this.promise = earlier === null || isFuture(earlier.atMs, nowMs) ? null : earlier;
    const dueMs = written === undefined ? (this.promise?.nextAtMs ?? 0) - nowMs : MIN_PAUSE_MS;
    this.dueAt = performance.now() + Math.min(MAX_PAUSE_MS, dueMs);
  }

  runIfDue(): void {
    if (performance.now() >= this.dueAt) this.background.start(() => this.pass());
  }

  takeProblem(): Problem | null {
    const [failure, [first, ...others]] = [this.background.takeFailure(), this.found.splice(0)];
    if (failure !== null)
      return { message: `the backup could not be read back: ${failure.message}`, hint: failure.hint };
    if (first === undefined) return null;
    return {
      message: `${first.object} ${first.problem}${others.length > 0 ? `, and ${others.length} more are damaged` : ''}`,
      hint: 'A new snapshot is taken if the newest state needs it. Check the storage, and run snapshot verify --repo',
    };
  }

  private async pass(): Promise<void> {
    const { store } = this;
    const [beganAt, beganMs] = [performance.now(), Date.now()];
    this.dueAt = beganAt + MIN_PAUSE_MS;
    const { timelines, contents } = await readCatalog(store);
    const backup = findNewest((timelines[0]?.backups ?? []).filter(isUsable))[0];
    if (backup === undefined) return;
    let [bytes, objects] = [0, 0];
    const pace = async (more: number): Promise<void> => {
      const aheadMs = (bytes += more) / BYTES_PER_MS - (performance.now() - beganAt);
      if (aheadMs > 100) await sleep(aheadMs);
    };
    const readSnapshot = async (): Promise<void> => {
      for await (const chunk of readStoredSnapshot(store, backup.record, {})) {
        if (!this.isWanted()) return;
        await pace(chunk.length);
      }
    };
    const { history, logFrom, record } = backup;
    const damaged = await catchDamage(record.object, readSnapshot());
    const skip = ({ name }: { name: string }): boolean => contents.damaged.has(name);
    for await (const segment of history === null ? [] : listHistory(store, history, logFrom, skip)) {
      if (!this.isWanted()) break;
      objects += 1;
      damaged.push(...(await catchDamage(segment.name, readStored(store, segment))));
      await pace(segment.bytes);
    }
    await recordDamage(store, { damaged });
    this.found.push(...damaged);
    // What takes the place of a damaged object has not been read yet.
    if (damaged.length > 0 || !this.isWanted()) return;
    this.promise = promiseAfter(beganMs, bytes, objects + 1, performance.now() - beganAt);
    this.dueAt = beganAt + this.promise.nextAtMs - beganMs;
  }
}

function promiseAfter(atMs: number, bytes: number, objects: number, tookMs: number): ReadBackPromise {
  const wantedMs = Math.max(MIN_PAUSE_MS, bytes * PAUSE_MS_PER_BYTE, objects * PAUSE_MS_PER_OBJECT);
  const periodMs = Math.ceil(tookMs + Math.min(MAX_PAUSE_MS, wantedMs));
  return { atMs, nextAtMs: atMs + periodMs, limitMs: 2 * periodMs + SLACK_MS };
}
