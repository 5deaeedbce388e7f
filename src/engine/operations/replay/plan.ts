import os from 'node:os';
import { type FindRemoteProgram, REPLAYED_ON_HOST, type ReplayedLog, type ReplayRules } from '../../disk/replay.ts';
import { CheckFailedError, RefusedError } from '../../errors.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import type { ReplicatedEntry } from '../../model/reading.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import type { StateAsOf } from '../../model/state-as-of.ts';
import type { Product } from '../../products/product.ts';
import type { LogIndex } from '../../model/raft.ts';
import { type ComparedMember, compareOrigin } from '../snapshot/against.ts';
import { verifyOne } from '../snapshot/one-snapshot.ts';
import { ClockDoubtError } from './clock-doubt.ts';
import { mergeSources, otherHistory, refuseDoubt } from './proof.ts';
import { identifyProduct, type SnapshotSource } from './sources.ts';
import { copyEntry, type EntryStream, type LogSource, type TimeMark } from './stream.ts';
import { boundTimes, findEntriesBefore, readMarks } from './times.ts';

const SHOWN_ENTRIES = 3;
/** How far back a time is looked for that dates the last entry. */
const DATED_ENTRIES = 10_000;
/** Entries that follow each other faster than this may belong to one call. */
const ONE_CALL_MS = 50;

/** Where a replay stops. Without `until` and `beforeMs`, that is the end of the log. */
export interface ReplayTarget {
  /** The last entry that is applied. */
  readonly until?: LogIndex | undefined;
  readonly beforeMs?: number | undefined;
  /** What happens to entries at the end that are not known to be committed. They are kept by default. */
  readonly inDoubt?: 'keep' | 'drop' | undefined;
}

export interface ReplaySources {
  readonly snapshot: SnapshotSource;
  readonly members: readonly ComparedMember[];
  /** The log that a repository holds for the snapshot. */
  readonly shipped?: LogSource | undefined;
  /** The last entry of that log, and until when it was the cluster's last one. */
  readonly complete?: TimeMark;
  /** The last entry that the repository knows of, which it may not hold. */
  readonly knownEnd?: TimeMark;
}

export interface ReplayOptions extends ReplayTarget {
  readonly binary?: string | undefined;
  readonly findRemote?: FindRemoteProgram | undefined;
  readonly scratch?: string | undefined;
  readonly overrides?: readonly string[] | undefined;
}

type Range = { from: LogIndex; to: LogIndex };

export interface ReplayReport extends Range {
  entries: number;
  sources: (Range & { label: string })[];
  /** Whether the snapshot and the log were shown to be of one history. */
  isProven: boolean;
  /** The entries that are applied although they are not known to be committed. */
  inDoubt: Range | null;
  /** The later entries that the sources know of. */
  dropped: Range | null;
  /** If false, the restored server applies the entries when it starts. */
  isAppliedBeforehand: boolean;
}

/** What a data directory is built from: a snapshot, and the entries that its server still has to apply. */
export interface Replayed {
  readonly file: string;
  readonly snapshot: SnapshotFileReport;
  readonly log?: ReplayedLog;
}

export interface Replay {
  readonly product: Product;
  /** The state machine, if the product has several. */
  readonly machine: string | null;
  readonly base: Replayed;
  readonly log: ReplayedLog;
  readonly report: ReplayReport;
  readonly asOf: StateAsOf;
  readonly findings: readonly Finding[];
  /** Whether `withResult` puts temporary files on a host, because the program of that applies the log. */
  readonly isAppliedOnHost: boolean;
  /** The last entries that are kept, and the first ones that are dropped. */
  readEdge(): ReplicatedEntry[];
  /** The result exists until `work` has ended. */
  withResult<T>(work: (result: Replayed) => Promise<T>): Promise<T>;
}

/**
 * Decides which entries are applied to a snapshot. It starts no server and writes nothing.
 * @throws {RefusedError} `other-history`, `log-gap`, `snapshot-too-late`, `no-times`, `clock-in-doubt`, `history-unproven`, or a rule of the product.
 */
export async function planReplay(sources: ReplaySources, options: ReplayOptions): Promise<Replay> {
  const { snapshot, members } = sources;
  const { product, rules, stream, findings: doubts, unshared } = await openStream(sources);
  const findings: Finding[] = [];
  const after = snapshot.report.index ?? 0;
  const to = chooseEnd(stream, snapshot, rules, options, findings);
  const spans = stream.spans(after + 1, to);
  const unproven = spans.some(({ source }) => unshared.includes(source)) ? doubts : [];
  findings.unshift(...unproven);
  const last = { index: to, term: stream.pieceAt(to)?.term ?? 0 };
  const log: ReplayedLog = { last, entries: () => stream.entries({ from: after + 1, to }) };
  const job = { base: snapshot, log, binary: options.binary, findRemote: options.findRemote };
  if (to > after) findings.push(...(await rules.review(job, options.overrides ?? [])));
  const refusal = refuseDoubt(findings, options.overrides ?? []);
  if (refusal !== null) throw refusal;
  if (rules.splitsCalls) findings.push(...warnOfTornCall(stream, to, rules));
  const newKeys = rules.listKeyChanges?.(log.entries()).findLast(({ needs }) => needs !== null)?.needs;
  const base = { file: snapshot.file, snapshot: { ...snapshot.report, ...(newKeys && { needs: [newKeys] }) } };
  const rangeAfter = (index: LogIndex, end: LogIndex) => (end > index ? { from: index + 1, to: end } : null);
  const inDoubt = rangeAfter(stream.reachFrom(after, { isCommitted: true }), to);
  if (inDoubt !== null && stream.sources.some(({ commitFloor }) => commitFloor >= inDoubt.from)) {
    const message = `the cluster went on under a later leader, which may have replaced ${describeRange(inDoubt)}`;
    findings.push(finding('tail-superseded', 'warn', message, { fix: 'To stop before that, add --in-doubt drop' }));
  }
  return {
    product,
    machine: snapshot.origin.machine ?? null,
    base,
    log,
    findings,
    isAppliedOnHost: findings.some(({ rule }) => rule === REPLAYED_ON_HOST),
    asOf: describeState(sources, stream, rules, to),
    report: {
      from: after + 1,
      to,
      entries: to - after,
      sources: spans.map(({ source, runs }) => ({
        label: source.label,
        from: runs[0]?.first ?? 0,
        to: runs.at(-1)?.last ?? 0,
      })),
      isProven: unproven.length === 0,
      inDoubt,
      dropped: rangeAfter(to, stream.lastKnown),
      isAppliedBeforehand: rules.apply !== null,
    },
    readEdge: () =>
      Array.from(stream.entries({ from: Math.max(after, to - SHOWN_ENTRIES) + 1, to: to + SHOWN_ENTRIES }), copyEntry),
    withResult(work) {
      const { apply } = rules;
      if (to === after) return work(base);
      if (apply === null) return work({ ...base, log });
      return withScratch(options.scratch ?? os.tmpdir(), 'replay', async (scratch) => {
        const file = await apply({ ...job, scratch });
        return work({ file, snapshot: await checkResult(file, to, members) });
      });
    },
  };
}

export function describeState(
  sources: ReplaySources,
  stream: EntryStream,
  rules: ReplayRules,
  index: LogIndex,
): StateAsOf {
  const { snapshot, complete, knownEnd } = sources;
  const marks = readMarks(stream, [snapshot], rules, Math.max(snapshot.report.index ?? 0, index - DATED_ENTRIES));
  const { after = null, before = null } = boundTimes(marks, [index]).get(index) ?? {};
  const isComplete = complete?.index === index;
  const last = Math.max(stream.lastKnown, knownEnd?.index ?? 0);
  return {
    index,
    time: isComplete ? new Date(complete.atMs).toISOString() : ((before ?? after)?.at ?? null),
    bound:
      isComplete || after?.at === before?.at || index === snapshot.report.index
        ? 'exact'
        : before === null
          ? 'after'
          : 'before',
    missing: last > index ? { from: index + 1, to: last } : null,
    ...(snapshot.report.leftOut && { leftOut: snapshot.report.leftOut }),
  };
}

/** The last entry that a replay can reach, and the logs that it reads. @throws {RefusedError} `other-history`. */
export async function findReach(sources: ReplaySources) {
  const { stream } = await openStream(sources);
  const after = sources.snapshot.report.index ?? 0;
  const index = stream.reachFrom(after);
  const term = stream.pieceAt(index)?.term ?? sources.snapshot.report.term;
  return { index, term, labels: [...new Set(stream.spans(after + 1, index).map(({ source }) => source.label))] };
}

async function openStream({ snapshot, members, shipped }: ReplaySources) {
  const sources = { snapshots: [snapshot], members };
  const product = identifyProduct(sources);
  const rules = await product.data.loadReplayRules();
  return { product, rules, ...mergeSources(sources, rules, shipped) };
}

export function chooseEnd(
  stream: EntryStream,
  snapshot: SnapshotSource,
  rules: ReplayRules,
  { until, beforeMs, inDoubt }: ReplayTarget,
  findings: Finding[],
): LogIndex {
  const { path, index } = snapshot.report;
  const after = index ?? 0;
  const end = Math.max(after, stream.lastKnown);
  const wanted = until ?? (beforeMs === undefined ? end : findTime(stream, snapshot, rules, beforeMs, findings));
  if (wanted < after)
    throw new RefusedError(
      'snapshot-too-late',
      `${path} already holds the entries up to ${after}`,
      'Use an earlier snapshot',
    );
  const reach = stream.reachFrom(after);
  if (wanted > reach) {
    const gapEnd = (stream.pieces.find(({ first }) => first > reach)?.first ?? wanted + 1) - 1;
    throw new RefusedError(
      'log-gap',
      `the snapshot ends at entry ${after}, and no source holds ${describeRange({ from: reach + 1, to: gapEnd })}`,
      `Add the data of another member, or use a later snapshot. To restore what comes before the gap, give --until ${reach}`,
    );
  }
  return inDoubt === 'drop' ? Math.min(wanted, stream.reachFrom(after, { isCommitted: true })) : wanted;
}

function findTime(
  stream: EntryStream,
  snapshot: SnapshotSource,
  rules: ReplayRules,
  timeMs: number,
  findings: Finding[],
) {
  const after = snapshot.report.index ?? 0;
  const { doubts, timeline } = stream.sources.find((source) => source.doubts !== undefined) ?? {};
  const { last, doubtfulTo, disputedTo } = findEntriesBefore(
    readMarks(stream, [snapshot], rules, after),
    timeMs,
    doubts,
  );
  if (disputedTo !== null) {
    const reach = stream.reachFrom(after);
    const [from, to] = [Math.min(last ?? after, reach), Math.min(disputedTo, reach)];
    throw new ClockDoubtError(timeMs, { from, to, isBounded: last !== null, timeline });
  }
  if (last === null && doubtfulTo <= after) return after - 1;
  const doubtful = { from: (last ?? after) + 1, to: Math.min(doubtfulTo, stream.lastKnown) };
  // Falling back to the snapshot would silently drop the whole log.
  if (last === null || (last === after && doubtfulTo === Infinity && doubtful.to > after))
    throw new RefusedError(
      'no-times',
      `nothing shows which entries were written before ${showTime(timeMs)}`,
      'Find the entry with inspect history or inspect log, and give the one before it with --until',
    );
  if (doubtful.to >= doubtful.from) {
    const message = `${describeRange(doubtful)} may have been written before ${showTime(timeMs)} too, but that is not known, so the replay stops at ${last}`;
    findings.push(finding('time-imprecise', 'warn', message, { fix: 'To keep more, give an entry with --until' }));
  }
  return last;
}

export function describeRange({ from, to }: Range): string {
  return from === to ? `entry ${from}` : `entries ${from}-${to}`;
}

function warnOfTornCall(stream: EntryStream, index: LogIndex, rules: ReplayRules): Finding[] {
  const [kept, dropped] = Array.from(stream.entries({ from: index, to: index + 1 }), (entry) => rules.readTime(entry));
  if (kept == null || dropped == null || dropped - kept >= ONE_CALL_MS) return [];
  const message = `entries ${index} and ${index + 1} are only ${dropped - kept} ms apart, and may be parts of one call`;
  return [finding('call-torn', 'warn', message, { fix: 'Prefer an entry that is followed by a pause' })];
}

/** A member whose state has survived has applied the same entries, so the result has to agree with it. */
async function checkResult(
  file: string,
  index: LogIndex,
  members: readonly ComparedMember[],
): Promise<SnapshotFileReport> {
  const { report, origin } = await verifyOne(file, { depth: 'restore', readsOrigin: true });
  if (report.index !== index)
    throw new CheckFailedError(`the replay ended at entry ${report.index}, and not at ${index}`, 'Nothing was created');
  // The result names the members of the scratch server.
  const result = { ...report, confState: null };
  for (const member of members)
    if (compareOrigin(result, origin, member).sameness === 'other')
      throw otherHistory(`the replay does not lead to the data that ${member.reading.report.label} holds`);
  return result;
}
