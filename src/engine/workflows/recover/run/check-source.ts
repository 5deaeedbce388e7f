// Compares the values of a source that was read only in part with all of its log. That happens on the original files
// which its host has kept, while the other members join, so it prolongs no outage.
import fs from 'node:fs';
import path from 'node:path';
import { keyToBytes } from '../../../disk/keys.ts';
import type { ValueCheck, ValueComparison, ValueRepair } from '../../../disk/value-check.ts';
import { CheckFailedError, InspectorError, UnreadableError } from '../../../errors.ts';
import { withConnection } from '../../../live/with-connection.ts';
import { counted, showSize } from '../../../model/measure-words.ts';
import type { RunReport } from '../../../model/run-report.ts';
import type { SourceCheck } from '../../../model/source-check.ts';
import { journalsOf, keptIn } from '../../../sites/data.ts';
import { listData, type Listing } from '../../../sites/data/listing.ts';
import { PAGE_LIMITS, PartialCopy } from '../../../sites/data/partial-copy.ts';
import { isMainFile, placeName } from '../../../sites/data/shape.ts';
import { sleep } from '../../../system/wait.ts';
import { checkValues, type Pace } from '../../../operations/install/check-values.ts';
import { newPlaceForCopy } from '../../../operations/install/partial-copies.ts';
import { systemFailure } from '../../../operations/install/run-steps.ts';
import { partialCopyFor } from './disks.ts';
import type { RunJournal } from './journal.ts';
import type { Steps } from './steps.ts';
import type { Survey, SurveyedHost } from './survey.ts';

const CALL_MS = 15_000;
/** A report names at most this many keys. */
const MAX_KEYS = 1000;

/** What the check adds to the report. Without `sourceCheck`, the run may end as done. */
export interface SourceVerdict {
  readonly notes: readonly string[];
  readonly sourceCheck?: SourceCheck;
  readonly hasRepaired?: boolean;
}

export interface RunningCheck {
  /** Lets the check use the whole link, and waits for it. */
  finish(isAtFullStrength: boolean): Promise<SourceVerdict>;
  cancel(): Promise<void>;
}

/** The recovery of the open incident, and the last attempt to check its source. Null if there is none. */
function findRecovery(journal: RunJournal, { hosts }: Survey) {
  const line = journal.isOpen ? journal.all('rebuild').at(-1) : undefined;
  const check = hosts[0]?.server.product.recovery.valueCheck ?? null;
  if (line === undefined || check === null || 'restored' in line.rebuild.from) return null;
  const last = journal.sinceRebuild('step-ended').findLast(({ step }) => step === 'compare');
  const isOwed = line.isReadWhole !== true && !check.isDoneByStart && last?.status !== 'done';
  return { ...line.rebuild, check, isOwed, failure: last?.status === 'failed' ? last.detail : null };
}

/** For the preview of a continued run, whose members may all be healthy. */
export function describeOpenCheck(journal: RunJournal, survey: Survey): Pick<RunReport, 'owedCheck'> {
  const { isOwed = false, host, failure = null } = findRecovery(journal, survey) ?? {};
  if (!isOwed) return {};
  const state = failure === null ? 'has not ended' : `has failed: ${failure}`;
  return { owedCheck: `The comparison of the values of ${host} with its log ${state}. The run repeats it.` };
}

/** Begins the check, unless the run has no such source, or an earlier command has ended it. */
export function beginSourceCheck(steps: Steps, survey: Survey): RunningCheck {
  const settled = (...notes: string[]): RunningCheck => ({
    finish: () => Promise.resolve({ notes }),
    cancel: () => Promise.resolve(),
  });
  const recovery = findRecovery(steps.journal, survey);
  if (recovery === null) return settled();
  const { check, host, changeId, isOwed, failure } = recovery;
  if (!isOwed) return settled(check.limits);
  if (failure !== null && steps.options.overrides?.includes('source-unproven') === true)
    return settled(`The source was accepted with --override source-unproven, although ${failure}.`, check.limits);
  return new KeptCheck(steps, check, survey.hosts, host, changeId);
}

class KeptCheck implements RunningCheck {
  private readonly urgent = new AbortController();
  private isCancelled = false;
  private readonly source: SurveyedHost | undefined;
  private readonly early: Promise<ValueComparison | null>;
  private readonly places: string[] = [];

  constructor(
    private readonly steps: Steps,
    private readonly check: ValueCheck,
    private readonly hosts: readonly SurveyedHost[],
    private readonly name: string,
    private readonly changeId: string,
  ) {
    this.source = hosts.find((host) => host.name === name);
    // Without a copy to begin from, files have to be fetched whole, which cannot give way to the joins. A join may also
    // restart the source's pod, so a failure now is only a reason to try again afterwards.
    this.early = this.base === null ? Promise.resolve(null) : this.compare().catch(() => null);
  }

  async cancel(): Promise<void> {
    this.isCancelled = true;
    this.urgent.abort();
    await this.early;
    this.removeCopies();
  }

  async finish(isAtFullStrength: boolean): Promise<SourceVerdict> {
    const { journal } = this.steps;
    if (isAtFullStrength && journal.sinceRebuild('full-strength').length === 0)
      journal.note({ event: 'full-strength' });
    this.urgent.abort();
    const notes = [this.check.limits];
    let found: ValueComparison | undefined;
    let hasAnswered = false;
    try {
      await this.steps.take('compare', { name: this.name }, async () => {
        hasAnswered = true;
        found = (await this.early) ?? (await this.compare());
        if (found.doubt !== null) notes.push(`Not all of the log of ${this.name} could be compared: ${found.doubt}.`);
        return this.conclude(found, notes);
      });
      return { notes, hasRepaired: found?.damage != null };
    } catch (cause) {
      const error = systemFailure(cause, 'before');
      if (!(error instanceof InspectorError) || !hasAnswered) throw error;
      const keys = (found?.keys ?? []).slice(0, MAX_KEYS).map((key) => keyToBytes(key).toString());
      const verdict = found?.damage == null ? 'unknown' : found.findRepairs === null ? 'damaged' : 'repairable';
      return { notes, sourceCheck: { host: this.name, verdict, reason: error.message, keys } };
    } finally {
      this.removeCopies();
    }
  }

  private async conclude({ entries, damage, findRepairs }: ValueComparison, notes: string[]): Promise<string> {
    if (damage === null)
      return entries === null
        ? 'the log holds no value that the database has applied'
        : `the stored values agree with entries ${entries.from} to ${entries.to} of the log`;
    if (findRepairs === null || this.steps.options.repairsValues !== true)
      throw new CheckFailedError(`the data of ${this.name} was damaged: ${damage}`, '');
    const repairs = await findRepairs();
    const count = await this.repair(repairs);
    const later = repairs.length - count;
    const done = `${counted(count, 'key')} got the true value from the log`;
    const left = later === 0 ? '' : `, and ${later} had been written again since the recovery`;
    notes.push(`The data of ${this.name} was damaged: ${done}${left}. Clients may have read the false values.`);
    return `${done}${left}`;
  }

  /** Returns the number of keys that have their true value now. A key that a client has written since stays as it is. */
  private async repair(repairs: readonly ValueRepair[]): Promise<number> {
    await this.steps.gate.confirmLock();
    return withConnection(this.steps.options.access.open(this.hosts.map(({ server }) => server)), async (cluster) => {
      const kv = cluster.kv();
      let count = 0;
      for (const { key: name, revision, value } of repairs) {
        const key = keyToBytes(name);
        const [written] = await kv.changeIf([{ key, revision, value, keepsLease: revision > 0 }], {
          timeoutMs: CALL_MS,
        });
        const { found } = await kv.get(key, { level: { kind: 'linearizable' }, timeoutMs: CALL_MS });
        const isTrue = found === null || value === null ? found === value : Buffer.compare(found.value, value) === 0;
        count += Number(written !== null || isTrue);
      }
      return count;
    });
  }

  private get base(): PartialCopy | null {
    const { runCase, options } = this.steps;
    return this.source === undefined ? null : partialCopyFor(this.source, runCase, options);
  }

  private async compare(): Promise<ValueComparison> {
    const { urgent, steps } = this;
    const listing = await this.listKept();
    const place = newPlaceForCopy(steps.runCase.directory);
    this.places.push(place);
    const directory = path.join(place, 'kept');
    // After a continued run has read the host, that copy is of the new data, and only saves what both have in common.
    const copy = (await this.base?.fork(directory)) ?? new PartialCopy(directory, PAGE_LIMITS);
    await copy.update(listing);
    const pace: Pace = {
      isYielding: () => !urgent.signal.aborted,
      pause: (ms) => sleep(ms, urgent.signal),
      onPiece: ({ contentBytes }) => {
        if (this.isCancelled) throw new Error('the check was cancelled');
        if (urgent.signal.aborted)
          steps.options.onWait?.(`${showSize(contentBytes)} of the log and its pages are fetched`);
      },
    };
    return checkValues(copy, this.check, pace);
  }

  private async listKept(): Promise<Listing> {
    if (this.source === undefined) throw new UnreadableError(this.name, 'is not among the hosts that answer');
    const { data } = this.source.server;
    const live = await listData(data);
    const { change } = journalsOf(live, this.changeId);
    const dataDir = change === undefined ? null : keptIn(live, change);
    const shape = { host: data.host, walDir: null, only: null, owner: null, prefersCompression: true };
    const kept = dataDir === null ? null : await listData({ ...shape, dataDir });
    if (kept?.files.some((file) => isMainFile(file.path)) !== true)
      throw new UnreadableError(placeName(data), 'no longer has the original files of the recovery');
    // The server in a container counts as a user of every file, but never opens these.
    return { ...kept, user: null };
  }

  private removeCopies(): void {
    for (const place of this.places.splice(0)) fs.rmSync(place, { recursive: true, force: true });
  }
}
