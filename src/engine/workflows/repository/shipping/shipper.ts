// Gathers the facts for the states in states.ts, and does what each state calls for.
import zlib from 'node:zlib';
import type { OmittedWrite } from '../../../disk/replay.ts';
import { CorruptDataError, UnreadableError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { countsRevisions } from '../../../products/index.ts';
import type { LogIndex, LogPosition } from '../../../model/raft.ts';
import { readCatalog } from '../catalog.ts';
import { CheckedClock, type ClockReading } from '../checked-clock.ts';
import { noteClock } from '../clock-notes.ts';
import { chooseRecipients } from '../encryption-choice.ts';
import { encryptTo, transformBytes } from '../encryption.ts';
import { setFormatMark } from '../format-mark.ts';
import type { Catalog } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import type { ObjectStore } from '../object-store.ts';
import { type SaveOptions, saveToRepository, type ShippedLog } from '../save.ts';
import { nameSegment, toRecentName, toTip } from '../segment.ts';
import type { BackedUpCluster } from '../source.ts';
import { addOmitted, type Batch, BatchReader, type Cursor, isAtCursor, type NoBatch, readBatch } from './batch.ts';
import { type CommitState, contradicts, findBreak, findStoredEnd, type OwnEntry } from './continuity.ts';
import { Lookout } from './lookout.ts';
import type { ShippedMember } from './member.ts';
import { PlainSegments } from './plain-segments.ts';
import {
  type HistoryStart,
  isFollowing,
  mayProbe,
  type OpenHistory,
  RESUMING,
  type ShipperInput,
  type ShipperState,
  transition,
} from './states.ts';
import { tryBucket } from './try-bucket.ts';

export type ShipperOptions = Pick<SaveOptions, 'recipients' | 'overrides'>;

export interface Problem {
  readonly message: string;
  readonly hint: string;
}

export type ShipperEvent =
  | { readonly event: 'snapshot'; readonly reason: HistoryStart; readonly object: string; readonly index: LogIndex }
  | { readonly event: 'resumed'; readonly history: string; readonly index: LogIndex }
  | { readonly event: 'shipped'; readonly from: LogIndex; readonly index: LogIndex; readonly bytes: number };

/** What one round works with. The connection and the member may be others in the next. */
export interface Round {
  readonly source: BackedUpCluster;
  readonly member: ShippedMember;
  readonly state: CommitState;
}

/** Copies committed entries into a repository. */
export class Shipper {
  state: ShipperState = RESUMING;
  private options: ShipperOptions;
  readonly lookout: Lookout;
  readonly clock = new CheckedClock();
  /** The last segments that it has encrypted, as they were before. */
  readonly plain = new PlainSegments();
  /** What the shipped entries have written outside the backup. Whoever has recorded that resets it. */
  omitted: OmittedWrite | null = null;
  private hasTriedBucket = false;

  constructor(
    private readonly store: ObjectStore,
    options: ShipperOptions,
  ) {
    this.options = options;
    this.lookout = new Lookout(store);
  }

  get history(): OpenHistory | null {
    return this.state.name === 'resuming' ? null : this.state.history;
  }

  get needsSnapshot(): boolean {
    return this.state.name === 'needs-snapshot';
  }

  apply(input: ShipperInput): void {
    this.state = transition(this.state, input);
  }

  /** Ships what the member has of the entries that the endpoint has applied. */
  async *advance(round: Round): AsyncGenerator<ShipperEvent> {
    const commit = await readCommit(round);
    const now = this.clock.read();
    if (this.state.name === 'resuming') yield* this.resume(round);
    this.apply({ type: 'asked', index: round.state.index, at: performance.now() });
    yield* this.catchUp(round, commit, now);
    if (this.state.name === 'needs-snapshot') yield await this.begin(this.state.reason, round, commit);
    // An override counts for the cluster that the operator saw, and not for one that replaces it months later.
    if (this.state.name === 'shipping') this.options = { ...this.options, overrides: [] };
  }

  /** Whether `advance` would reach this entry, or have anything to do. */
  async canAdvance(round: Round, wanted: LogIndex): Promise<boolean> {
    const { history } = this;
    if (history === null || isContradicted(history, round)) return true;
    if (round.state.index < history.cursor.index) return mayProbe(history, performance.now());
    if (wanted <= history.cursor.index) return true;
    return (await read(round.member, history.cursor, await readCommit(round))) !== 'waiting';
  }

  /** Begins a new history in the next round if the repository has lost a part of this one, or is encrypted now. */
  checkRepository(): void {
    const reason = isFollowing(this.state) ? this.lookout.findBreak(this.state.history) : null;
    if (reason !== null) this.apply({ type: 'no-history', reason });
  }

  private async *catchUp(round: Round, commit: LogPosition | null, now: ClockReading): AsyncGenerator<ShipperEvent> {
    await using reader = commit && new BatchReader({ tail: round.member.tail, rules: round.member.rules, commit });
    while (isFollowing(this.state)) {
      const { history } = this.state;
      const batch = isContradicted(history, round) ? 'diverged' : await orWaiting(reader?.read(history.cursor));
      if (typeof batch === 'string') return this.apply({ type: 'read', outcome: batch });
      yield await this.upload(history, batch, now);
      if (batch.tip.index >= (commit?.index ?? 0)) return;
    }
  }

  private async *resume({ source, member, state }: Round): AsyncGenerator<ShipperEvent> {
    if (this.store.isBucket === true && !this.hasTriedBucket) await tryBucket(this.store);
    this.hasTriedBucket = true;
    const catalog = await readCatalog(this.store);
    const end = findStoredEnd(catalog);
    if (end === null) return this.apply({ type: 'no-history', reason: 'first' });
    const own: OwnEntry[] = [];
    let undecodable: LogIndex | undefined;
    for (const tip of end.tips) {
      const entry = await readEntry(member, tip.index);
      if (entry !== null && member.rules.isUndecodable(entry)) undecodable = entry.index;
      if (entry !== null) own.push({ isSame: isAtCursor(entry, tip), endsHistory: member.rules.needsSnapshot(entry) });
    }
    const recipients = chooseRecipients(catalog, this.options.recipients);
    const reason =
      findWeakness(catalog) !== null
        ? 'gap'
        : findBreak(end, { state, own, recipients, hasRevisions: countsRevisions(source.kind) });
    if (reason !== null) return this.apply({ type: 'no-history', reason });
    const history = { ...end.history, undecodable };
    await this.adopt({ type: 'resumed', history });
    yield { event: 'resumed', history: history.name, index: history.cursor.index };
  }

  private async begin(
    reason: HistoryStart,
    { source, member }: Round,
    commit: LogPosition | null,
  ): Promise<ShipperEvent> {
    await member.check();
    const { atMs, aheadMs } = this.clock.read();
    const asked = { at: performance.now(), atMs, clockAheadMs: aheadMs };
    const { history: followed } = this;
    const log: ShippedLog = {
      wasFollowed: followed !== null,
      check: (snapshot) => member.check(snapshot),
      compare: (catalog) => compareLog(member, commit, catalog, followed),
    };
    const { record: base, relation } = await saveToRepository(this.store, source, { ...this.options, log });
    const { index, term, object, revision } = base;
    // The digest shows a cluster that is replaced before its first entry has been shipped.
    const entry = await unlessFailed(readEntry(member, index));
    const history: OpenHistory = {
      name: base.history ?? '',
      base,
      cursor: { index, term, digest: entry?.term === term ? toTip(entry).digest : null, isSnapshot: true },
      atMs: Date.parse(base.takenAt),
      appendedAtMs: null,
      complete: { ...asked, index, revision },
      probedAt: null,
      clockNotes: [],
    };
    const continues = relation === 'continues';
    await this.adopt({ type: 'snapshot-stored', history, continues, at: performance.now() });
    return { event: 'snapshot', reason: relation === 'replaces' ? 'restored' : reason, object, index };
  }

  private async adopt(input: ShipperInput): Promise<void> {
    await setFormatMark(this.store);
    this.apply(input);
    this.lookout.reset();
  }

  private async upload(
    { name: history, base, cursor, clockNotes: noted }: OpenHistory,
    batch: Batch,
    { atMs, aheadMs }: ClockReading,
  ): Promise<ShipperEvent> {
    const packed = zlib.gzipSync(batch.content, { level: zlib.constants.Z_BEST_SPEED });
    const stored = await transformBytes(await encryptTo(base.recipients), packed);
    const first = cursor.index + 1;
    const name = nameSegment({ history, first, tip: batch.tip, atMs }, stored);
    // A history is found by its lasting objects, so its first segment is one of them.
    const object = `${cursor.isSnapshot === true ? name : toRecentName(name)}.gz${base.recipients.length === 0 ? '' : '.age'}`;
    // The doubt comes first, so that no interruption leaves a wrong time without it.
    const note = { from: first, aheadMs };
    const clockNotes = this.clock.isCompared ? await noteClock(this.store, history, noted, note) : noted;
    this.apply({ type: 'clock-noted', clockNotes });
    await this.store.put(object, [stored]);
    if (base.recipients.length > 0) this.plain.add(object, packed);
    this.omitted = addOmitted(this.omitted, batch.omitted);
    this.apply({ type: 'uploaded', batch, atMs });
    return { event: 'shipped', from: first, index: batch.tip.index, bytes: stored.length };
  }
}

function isContradicted(history: OpenHistory, { state, source }: Round): boolean {
  return contradicts(state, history, countsRevisions(source.kind));
}

/** If a server reports no term, its state file has that of the last applied entry. */
async function readCommit({ member, state: { term, index } }: Round): Promise<LogPosition | null> {
  return term == null ? ((await member.tail.readApplied?.()) ?? null) : { term, index };
}

function read({ tail, rules }: ShippedMember, cursor: Cursor, commit: LogPosition | null): Promise<Batch | NoBatch> {
  return orWaiting(commit === null ? undefined : readBatch(tail, cursor, commit, rules));
}

async function orWaiting(reading: Promise<Batch | NoBatch> | undefined): Promise<Batch | NoBatch> {
  try {
    return (await reading) ?? 'waiting';
  } catch (error) {
    // The server was rewriting or purging the file. If that is not all, the backup is reported as falling behind.
    if (error instanceof CorruptDataError || error instanceof UnreadableError) return 'waiting';
    throw error;
  }
}

export async function readEntry({ tail }: ShippedMember, index: LogIndex): Promise<ReplicatedEntry | null> {
  for await (const entry of tail.entries(index, index)) return entry.index === index ? entry : null;
  return null;
}

/** Compares the log of a member with the end of the newest timeline. */
async function compareLog(
  member: ShippedMember,
  commit: LogPosition | null,
  { timelines: [newest] }: Catalog,
  followed: OpenHistory | null,
): ReturnType<ShippedLog['compare']> {
  const cursor = newest?.histories.some(({ history }) => history === followed?.name) ? followed?.cursor : undefined;
  const tips: readonly Cursor[] = newest?.histories.find((log) => log.tips.length > 0)?.tips ?? [];
  let [hasDiverged, sharesEntries] = [await wasRestoredAfter(member, cursor?.index), false];
  for (const tip of tips) hasDiverged ||= (await read(member, tip, commit)) === 'diverged';
  for (const tip of cursor?.digest == null ? tips : [...tips, cursor]) {
    if (sharesEntries || commit === null || tip.index > commit.index) continue;
    const entry = await unlessFailed(readEntry(member, tip.index));
    // Any two clusters can have the same election or the same members at one index.
    sharesEntries = entry?.kind === 'command' && entry.data.length > 0 && isAtCursor(entry, tip);
  }
  return { hasDiverged, sharesEntries };
}

/** A member that was sent a snapshot has a gap in its log too, but a wider one. */
async function wasRestoredAfter({ tail, rules }: ShippedMember, index: LogIndex | undefined): Promise<boolean> {
  if (index === undefined || !rules.skipsIndexAtRestore) return false;
  const found: LogIndex[] = [];
  for await (const entry of tail.entries(index, index + 2)) if (found.push(entry.index) === 2) break;
  return found[0] === index && found[1] === index + 2;
}
