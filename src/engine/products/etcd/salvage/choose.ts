// Tries the ways to save a member's database, the surest first.
import type { Donor } from '../../../disk/recovery-target.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { FileSource } from '../../../system/file-source.ts';
import { DbCopy, openDonor, relate } from './copies.ts';
import { Doubts } from './doubts.ts';
import { doubtLostEntries, type KeptLog } from './kept-log.ts';
import { applyLaterEntries, nameCutWrites } from './later-entries.ts';
import { readLogFacts } from './log-facts.ts';
import type { LogRemains } from './log-remains.ts';
import type { DamagedMember } from './member.ts';
import type { Supply } from './patches.ts';
import { END, START } from './positions.ts';
import { type Base, doubtKeptEntries, type SalvagedDb, salvageDb } from './salvaged-db.ts';
import { bucketOf } from './surroundings.ts';
import { type Schema, type SmallBucket, type View, withLostEnd } from './view.ts';

const STATEFUL_BUCKETS = ['auth', 'authUsers', 'authRoles', 'lease'];

interface Related {
  readonly copy: DbCopy;
  readonly sharesRows: boolean;
  /** See `Supply`. */
  readonly caveat?: string;
}

/** Holds the files open, because the result reads its rows from them. */
export class Salvager implements Disposable {
  readonly log: KeptLog;
  private readonly remains: LogRemains;
  private readonly own: DbCopy | null;
  private readonly opened: DbCopy[] = [];
  private related: Related[] | undefined;
  /** Why some donors are not used, as sentences. */
  private readonly refusals: string[] = [];

  constructor(
    private readonly member: DamagedMember,
    private readonly donors: readonly Donor[],
  ) {
    const { db, changed } = member;
    this.own = db && new DbCopy(FileSource.open(db.path, db.name), 'its db', changed ?? []);
    ({ log: this.log, remains: this.remains } = member.openLog(this.own?.views[0]?.applied ?? 0));
  }

  [Symbol.dispose](): void {
    for (const copy of [this.own, ...this.opened]) copy?.[Symbol.dispose]();
  }

  /** Whether the result may depend on the donors. */
  get hasOpenedDonors(): boolean {
    return this.related !== undefined;
  }

  choose(): SalvagedDb {
    const best = this.findBest();
    return { ...best, method: [...best.method, ...this.refusals] };
  }

  /** Returns the first exact result that the log confirms, or else the best one. */
  private findBest(): SalvagedDb {
    let best: SalvagedDb | undefined;
    for (const result of this.tryBases()) {
      if (result.doubts.isEmpty && result.isEndProven) return result;
      if (best === undefined || this.isBetter(result, best)) best = result;
    }
    return best ?? this.withoutBase();
  }

  /** If the log ends before the newest transaction, an older one has less doubt only because it lacks later writes. */
  private isBetter(result: SalvagedDb, other: SalvagedDb): boolean {
    const lead = Math.max(result.applied, this.log.last) - Math.max(other.applied, this.log.last);
    return lead === 0 ? result.doubts.weight < other.doubts.weight : lead > 0;
  }

  private *tryBases(): Generator<SalvagedDb> {
    const { own, log } = this;
    const continues = ({ applied }: View): boolean => log.first <= applied + 1 || log.first > log.last;
    const views = own?.views.filter(continues) ?? [];
    const isWhole = (view: View): boolean => own?.keysOf(view).gaps.length === 0;
    let isExact = false;
    for (const view of [...views.filter(isWhole), ...views.filter((each) => !isWhole(each))]) {
      const result = this.fromView(own as DbCopy, view);
      isExact ||= result.doubts.isEmpty;
      yield result;
    }
    if (isExact) return;
    for (const { copy, sharesRows } of this.openRelated())
      for (const view of copy.views.filter((each) => continues(each) && each.applied <= log.last).slice(0, 1)) {
        const result = this.fromView(copy, view);
        // After a restore, an older copy has the same rows and counts its entries differently.
        const fits = result.isEndProven || (sharesRows && this.hasSameTerm(view));
        if (fits && result.doubts.isEmpty) yield result;
      }
    const loose = own !== null && own.views.length === 0 ? own.findLooseView(log.last || Infinity) : null;
    if (own !== null && loose !== null && continues(loose) && isLatest(own, loose)) yield this.fromView(own, loose);
  }

  private fromView(copy: DbCopy, view: View): SalvagedDb {
    const keys = copy.keysOf(view);
    const isEndDoubted = this.member.changed !== null && copy === this.own && view.origin === 'newest';
    const doubts = new Doubts();
    if (view.origin === 'loose')
      doubts.addLoss('Both meta pages are lost, so it is not proven that the last root page was committed.');
    return this.complete(
      { label: view.label, origin: view.origin, schema: view, keys: isEndDoubted ? withLostEnd(keys) : keys },
      view,
      doubts,
    );
  }

  /**
   * No transaction leads up to the log. The result counts as having applied all of it, and gets the last write of each
   * key from there.
   */
  private withoutBase(): SalvagedDb {
    const { own, log } = this;
    const stale = own?.views[0] ?? own?.findLooseView(log.last || Infinity) ?? this.openRelated()[0]?.copy.views[0];
    const applied = log.last || (stale?.applied ?? 1);
    const { compacted } = readLogFacts(this.remains.upTo(applied), applied, new Map());
    const scheduled = Math.max(stale?.compaction.scheduled ?? 0, compacted);
    const lost = (name: string): [string, SmallBucket] => {
      const isKept = stale !== undefined && (name === 'auth' || name === 'lease');
      return [name, { rows: isKept ? bucketOf(stale, name).rows : new Map(), isWhole: false }];
    };
    const meta = new Map([...(stale ? bucketOf(stale, 'meta').rows : [])].filter(([key]) => key !== 'term'));
    if (log.lastTerm > 0 && meta.has('confState')) meta.set('term', boltCounter(log.lastTerm));
    const buckets = new Map([
      ...[...(stale?.buckets ?? [])].filter(([name]) => name !== 'alarm'),
      ...STATEFUL_BUCKETS.map(lost),
      ['meta', { rows: meta, isWhole: true }],
    ]);
    const schema: Schema = { applied, buckets, compaction: { scheduled, finished: stale?.compaction.finished ?? 0 } };
    const keys = { runs: [], gaps: [{ from: START, to: END }], torn: [] };
    return this.complete({ label: null, origin: null, schema, keys }, null, new Doubts(), stale);
  }

  private complete(base: Base, view: View | null, doubts: Doubts, stale?: View): SalvagedDb {
    const { log, remains } = this;
    const { applied } = base.schema;
    const later = remains.after(applied);
    doubtLostEntries(log, applied, later, doubts);
    const others = { [Symbol.iterator]: () => this.listOtherViews(stale) };
    const db = salvageDb(base, { log: remains.upTo(applied), supplies: this.listSupplies(view), others }, doubts);
    const newest = this.own?.views[0];
    if (newest !== undefined && !(view === newest && db.isEndProven)) this.doubtUncommitted(newest, doubts);
    const advanced = later && applyLaterEntries(db, later, Math.max(applied, log.last));
    if (advanced === null) doubtKeptEntries(db, base, log);
    for (const cut of remains.cut) nameCutWrites(cut, doubts);
    return advanced ?? db;
  }

  /** A later leader may have replaced the end of the log, in records that are lost. The db's newest term can rule that out. */
  private doubtUncommitted(view: View, doubts: Doubts): void {
    const { log } = this;
    const committed = log.survey.hardState?.commit ?? 0;
    // A killed server often has not recorded the commit of its very last entries, and etcd 3.4 records no term.
    const mayDiffer = view.applied < log.last || (view.applied === log.last && bucketOf(view, 'meta').rows.has('term'));
    const isOpen = committed < view.applied && mayDiffer && !this.hasSameTerm(view);
    if (!isOpen) return;
    doubts.addEntries(committed + 1, null);
    doubts.addLoss(
      `The entries after ${committed} may have been replaced, so their keys may have values that were never committed.`,
    );
  }

  private *listSupplies(except: View | null): Generator<Supply> {
    const { own } = this;
    if (own !== null) yield* own.trees(except);
    for (const related of this.openRelated())
      for (const supply of related.copy.trees(except)) yield withCaveat(supply, related);
    if (own !== null) yield own.loosePages();
    for (const related of this.openRelated()) yield withCaveat(related.copy.loosePages(), related);
  }

  private *listOtherViews(stale: View | undefined): Generator<Schema> {
    yield* [...(stale ? [stale] : []), ...(this.own?.views ?? [])];
    for (const { copy } of this.openRelated()) yield* copy.views;
  }

  /** The donors and the snapshots that a leader has sent, as far as they may be of this history. */
  private openRelated(): Related[] {
    this.related ??= [...this.member.received, ...this.donors].flatMap((donor) => this.openIfRelated(donor) ?? []);
    return this.related;
  }

  private openIfRelated(donor: Donor): Related | null {
    const refuse = (why: string): null => {
      this.refusals.push(`Nothing is taken from ${donor.label}, because ${why}.`);
      return null;
    };
    const copy = openDonor(donor);
    if (copy !== null) this.opened.push(copy);
    const isGiven = donor.kind === 'backup' && this.donors.includes(donor);
    if (copy === null || (copy.views.length === 0 && copy.listRuns().length === 0))
      return refuse(isGiven ? 'it is not a plain database. If it is compressed, unpack it' : 'it has no db to read');
    const relation = relate(copy, this.own, this.member.members);
    if (relation === 'other') return refuse('it seems to be of another cluster or history');
    if (relation === 'same' || !isGiven) return { copy, sharesRows: relation === 'same' };
    // A db records no cluster id, and clusters with the same name and address have the same member ids.
    const caveat =
      `No row proves that ${donor.label} is of this cluster. If it is of another one, or of a history that a restore ` +
      'has ended, all keys from it are wrong.';
    return { copy, sharesRows: false, caveat };
  }

  private hasSameTerm(view: View): boolean {
    const term = bucketOf(view, 'meta').rows.get('term');
    const logged = this.log.termAt(view.applied) ?? this.log.termAt(view.applied + 1);
    return !this.member.isRestored && logged !== null && term?.equals(boltCounter(logged)) === true;
  }
}

/** If the file has later rows, later transactions have run, and may have reused the pages of this one. */
function isLatest(copy: DbCopy, view: View): boolean {
  const { runs, gaps } = copy.keysOf(view);
  const last = Math.max(runs.at(-1)?.last.main ?? 0, view.compaction.scheduled);
  return gaps.at(-1)?.to !== END && copy.loosePages().runs.every((run) => run.last.main <= last);
}

function withCaveat(supply: Supply, { caveat }: Related): Supply {
  return caveat === undefined ? supply : { ...supply, caveat };
}
