import { readCatalog } from '../catalog.ts';
import { fingerprint } from '../damage.ts';
import { findRecordedRecipients } from '../encryption-choice.ts';
import { setFormatMark } from '../format-mark.ts';
import { findWeakness } from '../history/weakness.ts';
import type { ObjectStore } from '../object-store.ts';
import { Background } from './background.ts';
import type { HistoryStart, OpenHistory } from './states.ts';

/** The snapshots and the damage are checked this often, and the whole catalog when they change or after the second time. */
const CHECK_SNAPSHOTS_MS = 15_000;
const CHECK_LOG_MS = 300_000;

/**
 * Checks that a restore would still reach what has been shipped. Objects can be lost, be damaged, or be removed by a
 * lifecycle rule. A listing can take minutes, so it runs beside the shipping.
 */
export class Lookout {
  readonly background = new Background();
  private checked = { fingerprint: '', snapshotsAt: 0, logAt: 0, reason: null as HistoryStart | null };

  constructor(private readonly store: ObjectStore) {}

  /** Forgets what is known, and what a running check will find, because the shipper has another history now. */
  reset(): void {
    const now = performance.now();
    this.checked = { fingerprint: '', snapshotsAt: now, logAt: now, reason: null };
  }

  /** Returns why the last check ends the history, and begins the next if it is due. @throws {InspectorError} If it failed. */
  findBreak(history: OpenHistory): HistoryStart | null {
    const failure = this.background.takeFailure();
    if (failure !== null) throw failure;
    if (this.checked.reason !== null) return this.checked.reason;
    if (performance.now() - this.checked.snapshotsAt >= CHECK_SNAPSHOTS_MS)
      this.background.start(() => this.check(history));
    return null;
  }

  private async check({ name, cursor, base }: OpenHistory): Promise<void> {
    const { checked, store } = this;
    const now = performance.now();
    checked.snapshotsAt = now;
    const found = await fingerprint(store);
    if (found === checked.fingerprint && now - checked.logAt < CHECK_LOG_MS) return;
    const catalog = await readCatalog(store);
    const reaches = (catalog.timelines[0]?.backups ?? []).some(
      ({ history, defect, lastIndex }) => history === name && defect === null && lastIndex >= cursor.index,
    );
    Object.assign(checked, { fingerprint: found, logAt: now });
    if (!reaches || findWeakness(catalog) !== null) checked.reason = 'gap';
    else if (base.recipients.length === 0 && findRecordedRecipients(catalog).length > 0) checked.reason = 'new-keys';
    // A lifecycle rule may have removed it.
    if (reaches) await setFormatMark(store);
  }
}
