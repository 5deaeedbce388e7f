import zlib from 'node:zlib';
import type { LogTail, ReplayRules } from '../../disk/replay.ts';
import { CorruptDataError, UnreadableError, UsageError } from '../../errors.ts';
import { loadReaders, storeNamed } from '../../products/index.ts';
import type { LogIndex, LogPosition } from '../../raft/core/types.ts';
import { readPermitted } from '../../system/permission.ts';
import { otherHistory } from '../replay/proof.ts';
import { identifyProduct } from '../replay/sources.ts';
import { type ComparedMember, compareOrigin } from '../snapshot/against.ts';
import type { DownloadedSnapshot } from '../snapshot/save.ts';
import { type Batch, type Cursor, isAtCursor, type NoBatch, readBatch } from './batch.ts';
import { readCatalog, type SnapshotRecord, tagCluster } from './catalog.ts';
import type { CommitState } from './commit-watch.ts';
import { encryptTo, type Transform, transformBytes } from './encryption.ts';
import type { ObjectStore } from './object-store.ts';
import { type BackedUpCluster, type SaveOptions, saveToRepository } from './save.ts';
import { nameSegment } from './segment.ts';

/** A read that overlaps a write can look like a gap, and a new leader is behind for a moment. */
const ROUNDS_TO_BELIEVE = 3;
/** A server does not read its index and its revision at the same instant. */
const REVISION_SLACK = 1000;

export interface ShipperOptions extends Pick<SaveOptions, 'recipients' | 'overrides' | 'scratch'> {
  readonly directory: string;
  readonly walDir?: string | undefined;
}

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

/** Copies the committed entries of one member into a repository. It never writes to the member, or locks its files. */
export class Shipper {
  history: History | null = null;
  /** Set while a new history is needed and its snapshot has not been stored. */
  private due: HistoryStart | null = null;
  private doubts = 0;
  private readonly tail: LogTail;

  private constructor(
    private readonly store: ObjectStore,
    private readonly source: BackedUpCluster,
    private readonly options: ShipperOptions,
    private readonly rules: ReplayRules,
    private readonly hasRevisions: boolean,
  ) {
    this.tail = rules.openTail(options.directory, options.walDir === undefined ? {} : { walDir: options.walDir });
  }

  /** @throws {UsageError} If the directory is of another product than the cluster. */
  static async open(store: ObjectStore, source: BackedUpCluster, options: ShipperOptions): Promise<Shipper> {
    const member = await readMember(options);
    const { name, title, data } = identifyProduct({ snapshots: [], members: [member] });
    if (name !== source.cluster.kind)
      throw new UsageError(
        `${options.directory} holds data of ${title}, and the endpoint does not answer like it`,
        `Check the endpoint, or add --cluster-kind ${name}`,
      );
    await encryptTo(options.recipients ?? []);
    const { hasRevisions } = storeNamed(member.reading.report.store).traits;
    return new Shipper(store, source, options, await data.loadReplayRules(), hasRevisions);
  }

  /** Call it when another process may have changed the repository. */
  forget(): void {
    [this.history, this.due] = [null, null];
  }

  /** Ships what the member has of the entries up to this state. */
  async *advance(state: CommitState): AsyncGenerator<ShipperEvent> {
    const commit = this.readCommit(state);
    const atMs = Date.now();
    if (this.history === null && this.due === null) yield* this.resume(state);
    for (const { history } = this; history !== null && commit !== null && this.due === null;) {
      const batch = this.contradicts(state, history) ? 'diverged' : this.read(history.cursor, commit);
      this.doubts = batch === 'gap' || batch === 'diverged' ? this.doubts + 1 : 0;
      if (this.doubts >= ROUNDS_TO_BELIEVE) this.due = batch === 'gap' ? 'gap' : 'restored';
      if (typeof batch === 'string') break;
      yield await this.upload(history, batch, atMs);
      if (batch.needsSnapshot) this.due = 'upgraded-or-recovered';
      if (batch.tip.index >= commit.index) break;
    }
    if (this.due !== null) yield await this.begin(this.due);
  }

  /** Whether the repository is known to hold the cluster's entries up to this index. */
  holds(index: LogIndex): boolean {
    return this.due === null && this.doubts === 0 && (this.history?.cursor.index ?? -1) >= index;
  }

  get needsSnapshot(): boolean {
    return this.due !== null;
  }

  /** Whether `advance` would find the repository complete, or have anything to do. */
  canAdvance(state: CommitState): boolean {
    const [{ history }, commit] = [this, this.readCommit(state)];
    if (history === null || this.holds(state.index) || this.contradicts(state, history)) return true;
    return commit !== null && this.read(history.cursor, commit) !== 'waiting';
  }

  /** If a server reports no term, its state file has that of the last applied entry. */
  private readCommit({ term, index }: CommitState): LogPosition | null {
    return term == null ? (this.tail.readApplied?.() ?? null) : { term, index };
  }

  private read(cursor: Cursor, commit: LogPosition): Batch | NoBatch {
    try {
      return readBatch(this.tail, cursor, commit, this.rules);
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
    return (
      this.hasRevisions && (revision ?? 0) - (base.revision ?? 0) > Math.max(0, index - base.index) + REVISION_SLACK
    );
  }

  private async *resume(state: CommitState): AsyncGenerator<ShipperEvent> {
    const { backups, ends, findings } = await readCatalog(this.store);
    const backup = backups.find(({ history }) => history !== null);
    if (backup?.history == null) return void (this.due = 'first');
    const { record: base, history: name } = backup;
    const segments = (ends.get(name) ?? []).toSorted((a, b) => a.tip.index - b.tip.index);
    const last = segments.at(-1);
    const recipients = [...(this.options.recipients ?? backups[0]?.record.recipients ?? [])];
    const cursor = last?.tip ?? { index: base.index, term: base.term, digest: null };
    const history = {
      name,
      base,
      cursor,
      atMs: last?.atMs ?? Date.parse(base.takenAt),
      encrypt: await encryptTo(recipients),
    };
    const own = segments.flatMap(({ tip }) => {
      const [entry] = this.tail.entries(tip.index);
      return entry?.index === tip.index
        ? [{ isSame: isAtCursor(entry, tip), endsHistory: this.rules.needsSnapshot(entry) }]
        : [];
    });
    if (backup.lastIndex < backup.shippedTo || findings.some(({ file }) => file === base.object)) this.due = 'gap';
    else if (!name.endsWith(tagCluster({ ...base, recipients }))) this.due = 'new-keys';
    else if (own.some(({ isSame }) => !isSame) || this.contradicts(state, history)) this.due = 'restored';
    else if (own.some(({ endsHistory }) => endsHistory)) this.due = 'upgraded-or-recovered';
    // Without a segment, nothing shows that this member's log continues the snapshot.
    else if (last === undefined) this.due = 'first';
    if (this.due !== null) return;
    this.history = history;
    yield { event: 'resumed', history: name, index: cursor.index };
  }

  private async begin(reason: HistoryStart): Promise<ShipperEvent> {
    const member = await readMember(this.options);
    const checkForHistory = async ({ report, origin }: DownloadedSnapshot): Promise<void> => {
      // The files of a running server can be misread once.
      if (compareOrigin(report, origin, member).sameness !== 'other') return;
      const compared = compareOrigin(report, origin, await readMember(this.options));
      if (compared.sameness === 'other')
        throw otherHistory(`${this.options.directory} is not of the cluster at the endpoint: ${compared.why}`);
    };
    const { record: base } = await saveToRepository(this.store, this.source, { ...this.options, checkForHistory });
    const { index, term, object } = base;
    const encrypt = await encryptTo(base.recipients);
    this.history = {
      name: base.history ?? '',
      base,
      encrypt,
      cursor: { index, term, digest: null },
      atMs: Date.parse(base.takenAt),
    };
    [this.due, this.doubts] = [null, 0];
    return { event: 'snapshot', reason, object, index };
  }

  private async upload(history: History, { content, tip }: Batch, atMs: number): Promise<ShipperEvent> {
    const stored = await transformBytes(
      history.encrypt,
      zlib.gzipSync(content, { level: zlib.constants.Z_BEST_SPEED }),
    );
    const first = history.cursor.index + 1;
    const name = nameSegment({ history: history.name, first, tip, atMs }, stored);
    await this.store.put(history.base.recipients.length === 0 ? name : `${name}.age`, [stored]);
    [history.cursor, history.atMs] = [tip, atMs];
    return { event: 'shipped', from: first, index: tip.index, bytes: stored.length };
  }
}

async function readMember({ directory, walDir }: ShipperOptions): Promise<ComparedMember> {
  const options = { depth: 'log', ...(walDir !== undefined && { walDir }) } as const;
  const { readerFor } = await loadReaders();
  return { directory, reading: readPermitted(() => readerFor(directory, directory, options).read(directory, options)) };
}
