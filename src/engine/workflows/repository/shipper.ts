import zlib from 'node:zlib';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { ReplicatedEntry } from '../../model/reading.ts';
import { countsRevisions } from '../../products/index.ts';
import type { LogIndex, LogPosition, Term } from '../../raft/core/types.ts';
import { orElse } from '../../system/or-else.ts';
import type { DownloadedSnapshot } from '../snapshot/save.ts';
import { type Batch, type Cursor, isAtCursor, type NoBatch, readBatch } from './batch.ts';
import { readCatalog } from './catalog.ts';
import type { CommitState } from './commit-watch.ts';
import { encryptTo, type Transform, transformBytes } from './encryption.ts';
import type { Catalog } from './history/types.ts';
import type { ObjectStore } from './object-store.ts';
import { type SnapshotRecord, SNAPSHOTS, tagCluster } from './record.ts';
import { chooseRecipients, type SaveOptions, saveToRepository } from './save.ts';
import { nameSegment, toTip } from './segment.ts';
import type { BackedUpCluster, ShippedMember } from './source.ts';

/** A read that overlaps a write can look like a gap, and a new leader is behind for a moment. */
const ROUNDS_TO_BELIEVE = 3;
/** A server does not read its index and its revision at the same instant. */
const REVISION_SLACK = 1000;
/** The names of the snapshots are checked this often, and the whole catalog whenever they change or after the second time. */
const CHECK_SNAPSHOTS_MS = 15_000;
const CHECK_LOG_MS = 300_000;

/**
 * A follower that stays behind the stored log is either catching up or part of a restored cluster. Only a confirmed
 * snapshot tells which. It is taken after the first time, and then at most as often as the second one says.
 */
const BEHIND_MS = 5000;
const BEHIND_AGAIN_MS = 300_000;

export type ShipperOptions = Pick<SaveOptions, 'recipients' | 'overrides'>;

/** Why a new history begins. */
export type HistoryStart = 'first' | 'gap' | 'restored' | 'upgraded-or-recovered' | 'new-keys';

export type ShipperEvent =
  | { readonly event: 'snapshot'; readonly reason: HistoryStart; readonly object: string; readonly index: LogIndex }
  | { readonly event: 'resumed'; readonly history: string; readonly index: LogIndex }
  | { readonly event: 'shipped'; readonly from: LogIndex; readonly index: LogIndex; readonly bytes: number };

interface History {
  readonly name: string;
  /** Its newest snapshot. */
  readonly base: SnapshotRecord;
  readonly encrypt: Transform;
  cursor: Cursor;
  /** When the entry at the cursor was known to be committed. */
  atMs: number;
}

/** Copies the committed entries of one member into a repository. */
export class Shipper {
  history: History | null = null;
  /** Set while a new history is needed and its snapshot has not been stored. */
  private due: HistoryStart | null = null;
  private doubts = 0;
  /** An override counts for the cluster that the operator saw, and not for one that replaces it months later. */
  private overrides: readonly string[];
  private readonly hasRevisions: boolean;
  private behindSince: number | null = null;
  /** The history that was begun because the endpoint was behind, and when. */
  private probed = { history: '', at: 0 };
  private checked = { snapshots: '', snapshotsAt: 0, logAt: 0 };

  constructor(
    private readonly store: ObjectStore,
    private readonly source: BackedUpCluster,
    private readonly member: ShippedMember,
    private readonly options: ShipperOptions,
  ) {
    this.overrides = options.overrides;
    this.hasRevisions = countsRevisions(source.kind);
  }

  /** Call it when another process may have changed the repository. */
  forget(): void {
    [this.history, this.due, this.doubts] = [null, null, 0];
  }

  /** Ships what the member has of the entries up to this state. */
  async *advance(state: CommitState): AsyncGenerator<ShipperEvent> {
    const commit = this.readCommit(state);
    const atMs = Date.now();
    if (this.history === null && this.due === null) yield* this.resume(state);
    else if (this.history !== null && this.due === null && !(await this.isRestorable(this.history)))
      [this.history, this.due] = [null, 'gap'];
    const isBehind = this.history !== null && state.index < this.history.cursor.index;
    this.behindSince = isBehind ? (this.behindSince ?? performance.now()) : null;
    if (performance.now() - (this.behindSince ?? Infinity) > BEHIND_MS && this.mayProbe()) this.due ??= 'gap';
    for (const { history } = this; history !== null && commit !== null && this.due === null;) {
      const batch = this.contradicts(state, history) ? 'diverged' : this.read(history.cursor, commit);
      this.doubts = batch === 'gap' || batch === 'diverged' ? this.doubts + 1 : 0;
      if (this.doubts === 0 && !isBehind) this.overrides = [];
      if (this.doubts >= ROUNDS_TO_BELIEVE) this.due = batch === 'gap' ? 'gap' : 'restored';
      if (typeof batch === 'string') break;
      yield await this.upload(history, batch, atMs);
      if (batch.needsSnapshot) this.due = 'upgraded-or-recovered';
      if (batch.tip.index >= commit.index) break;
    }
    if (this.due !== null) yield await this.begin(this.due, commit);
  }

  /** Whether the repository is known to hold the cluster's entries up to this index. */
  holds(index: LogIndex): boolean {
    const isSure = this.due === null && this.doubts === 0 && this.behindSince === null;
    return isSure && (this.history?.cursor.index ?? -1) >= index;
  }

  get needsSnapshot(): boolean {
    return this.due !== null;
  }

  /** Whether `advance` would find the repository complete, or have anything to do. */
  canAdvance(state: CommitState): boolean {
    const [{ history }, commit] = [this, this.readCommit(state)];
    if (history === null || this.contradicts(state, history)) return true;
    if (state.index < history.cursor.index) return this.mayProbe();
    if (state.index === history.cursor.index) return true;
    return commit !== null && this.read(history.cursor, commit) !== 'waiting';
  }

  private mayProbe(): boolean {
    return this.probed.history !== this.history?.name || performance.now() - this.probed.at > BEHIND_AGAIN_MS;
  }

  /** If a server reports no term, its state file has that of the last applied entry. */
  private readCommit({ term, index }: CommitState): LogPosition | null {
    return term == null ? (this.member.tail.readApplied?.() ?? null) : { term, index };
  }

  private read(cursor: Cursor, commit: LogPosition): Batch | NoBatch {
    try {
      return readBatch(this.member.tail, cursor, commit, this.member.rules);
    } catch (error) {
      // The server was rewriting or purging the file. If that is not all, the backup is reported as falling behind.
      if (error instanceof CorruptDataError || error instanceof UnreadableError) return 'waiting';
      throw error;
    }
  }

  /** Whether the cluster cannot have come from this history by applying entries. */
  private contradicts({ clusterId, term, index, revision, isLeader }: CommitState, { base, cursor }: History): boolean {
    if (clusterId !== null && base.clusterId !== null && clusterId !== base.clusterId) return true;
    if ((term ?? Infinity) < (cursor.term ?? 0) || (isLeader && index < cursor.index)) return true;
    if (!this.hasRevisions || revision === null || base.revision === null) return false;
    const [entries, grown] = [index - base.index, revision - base.revision];
    // The slack is for a busy server. One that stays at the entry of the snapshot has to have its revision.
    return entries < 0 ? grown > REVISION_SLACK : grown < 0 || grown > entries + (entries === 0 ? 0 : REVISION_SLACK);
  }

  /** Whether a restore would still reach what has been shipped. Objects can be lost, or be removed by a lifecycle rule. */
  private async isRestorable({ name, cursor }: History): Promise<boolean> {
    const [{ checked }, now] = [this, performance.now()];
    if (now - checked.snapshotsAt < CHECK_SNAPSHOTS_MS) return true;
    let snapshots = '';
    for await (const { name: object, bytes } of this.store.list(SNAPSHOTS)) snapshots += `${object} ${bytes}\n`;
    if (snapshots === checked.snapshots && now - checked.logAt < CHECK_LOG_MS) {
      this.checked = { ...checked, snapshotsAt: now };
      return true;
    }
    const [newest] = (await readCatalog(this.store)).timelines;
    this.checked = { snapshots, snapshotsAt: now, logAt: now };
    return (newest?.backups ?? []).some(
      ({ history, defect, lastIndex }) => history === name && defect === null && lastIndex >= cursor.index,
    );
  }

  private async *resume(state: CommitState): AsyncGenerator<ShipperEvent> {
    const catalog = await readCatalog(this.store);
    const [newest] = catalog.timelines;
    const [backup] = (newest?.backups ?? [])
      .filter(({ history }) => history !== null)
      .sort(
        (a, b) =>
          b.shippedTo - a.shippedTo ||
          b.lastIndex - a.lastIndex ||
          Number(a.defect !== null) - Number(b.defect !== null),
      );
    const log = newest?.histories.find(({ history }) => history === backup?.history);
    if (backup === undefined || log === undefined) return void (this.due = 'first');
    const [{ record: base }, { history: name, tips, spans }] = [backup, log];
    const recipients = chooseRecipients(catalog, this.options.recipients);
    const history = {
      name,
      base,
      cursor: tips.at(-1) ?? { index: base.index, term: base.term, digest: null },
      atMs: spans.at(-1)?.atMs ?? backup.fromMs,
      encrypt: await encryptTo(recipients),
    };
    const own = tips.flatMap((tip) =>
      this.readEntry(tip.index).map((entry) => ({
        isSame: isAtCursor(entry, tip),
        endsHistory: this.member.rules.needsSnapshot(entry),
      })),
    );
    const hasKeys = [base.clusterId, null].some((clusterId) => name.endsWith(tagCluster({ clusterId, recipients })));
    if (backup.lastIndex < backup.shippedTo || backup.defect !== null) this.due = 'gap';
    else if (!hasKeys) this.due = 'new-keys';
    else if (own.some(({ isSame }) => !isSame) || this.contradicts(state, history)) this.due = 'restored';
    else if (own.some(({ endsHistory }) => endsHistory)) this.due = 'upgraded-or-recovered';
    // Without a segment, nothing shows that this member's log continues the snapshot.
    else if (tips.length === 0) this.due = 'first';
    // The cluster has no later entry that could show it either.
    else if (own.length === 0 && state.index <= history.cursor.index) this.due = 'gap';
    if (this.due !== null) return;
    this.adopt(history);
    yield { event: 'resumed', history: name, index: history.cursor.index };
  }

  private async begin(reason: HistoryStart, commit: LogPosition | null): Promise<ShipperEvent> {
    await this.member.check();
    const compareWithMember = async (snapshot: DownloadedSnapshot, { timelines: [newest] }: Catalog) => {
      await this.member.check(snapshot);
      const tips = newest?.histories.find((log) => log.tips.length > 0)?.tips ?? [];
      if (this.wasRestoredAfter(this.history?.cursor.index)) return true;
      return commit !== null && tips.some((tip) => this.read(tip, commit) === 'diverged');
    };
    const { recipients } = this.options;
    const options = { recipients, overrides: this.overrides, compareWithMember };
    const { record: base, relation } = await saveToRepository(this.store, this.source, options);
    const { index, term, object } = base;
    this.overrides = [];
    if (this.behindSince !== null && relation === 'continues')
      this.probed = { history: base.history ?? '', at: performance.now() };
    this.adopt({
      name: base.history ?? '',
      base,
      encrypt: await encryptTo(base.recipients),
      cursor: { index, term, digest: this.readDigest(index, term), isSnapshot: true },
      atMs: Date.parse(base.takenAt),
    });
    return { event: 'snapshot', reason: relation === 'replaces' ? 'restored' : reason, object, index };
  }

  /** A member that was sent a snapshot has a gap in its log too, but a wider one. */
  private wasRestoredAfter(index: LogIndex | undefined): boolean {
    if (index === undefined || !this.member.rules.skipsIndexAtRestore) return false;
    const [last, next] = this.member.tail.entries(index);
    return last?.index === index && next?.index === index + 2;
  }

  /** Lets the shipper notice a cluster that was replaced before its first entry was shipped. */
  private readDigest(index: LogIndex, term: Term | null): string | null {
    const [entry] = orElse(() => this.readEntry(index), []);
    return entry?.term === term ? toTip(entry).digest : null;
  }

  private readEntry(index: LogIndex): ReplicatedEntry[] {
    const [entry] = this.member.tail.entries(index);
    return entry?.index === index ? [entry] : [];
  }

  private adopt(history: History): void {
    [this.history, this.due, this.doubts, this.behindSince] = [history, null, 0, null];
    this.checked = { snapshots: '', snapshotsAt: performance.now(), logAt: performance.now() };
  }

  private async upload(history: History, { content, tip }: Batch, atMs: number): Promise<ShipperEvent> {
    const stored = await transformBytes(
      history.encrypt,
      zlib.gzipSync(content, { level: zlib.constants.Z_BEST_SPEED }),
    );
    const first = history.cursor.index + 1;
    const name = nameSegment({ history: history.name, first, tip, atMs }, stored);
    await this.store.put(`${name}.gz${history.base.recipients.length === 0 ? '' : '.age'}`, [stored]);
    [history.cursor, history.atMs] = [tip, atMs];
    return { event: 'shipped', from: first, index: tip.index, bytes: stored.length };
  }
}
