import { groupBy } from '../../../model/collections.ts';
import { UsageError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import {
  MAJORITY_LOST,
  MEMBER_DOWN,
  MEMBER_REMOVED,
  NO_LEADER,
  OTHER_HISTORY,
  SLOW_DISK,
} from '../../../model/causes.ts';
import { type Command, command, placeholder } from '../../../model/command.ts';
import { OVERLOADED } from '../../../model/log-causes.ts';
import type { Cause, Diagnosis, LogRules } from '../../../model/troubles.ts';
import { PRODUCTS } from '../../../products/index.ts';
import { readLogLines, type SkippedText } from './read-lines.ts';
import { chooseFirst, type ExplainedSighting, explainSightings, listNotes } from './readings.ts';
import type { LogRecord } from './records.ts';
import { type LoggedError, LogScan, type Quote, type Sighting, type Timeline } from './scan.ts';
import { isLeaderless } from './timeline.ts';
import { isFallback, Vocabulary } from './vocabulary.ts';

/** The first records are enough to tell the product. */
const SIGNED_RECORDS = 2000;
const MAX_EVIDENCE = 3;
const ONLY_LOG = 'Only the log was read. With --host, --container or --statefulset, doctor examines the servers.';
const KEEP_DATA = 'The log does not prove this cause, so leave the data as it is, and let doctor examine the hosts';
const OWN_TROUBLE =
  'Check the disk and the load of the host that has logged this first, because it is slow, which may cause the time-outs';
const BLAMING_PEERS = [MAJORITY_LOST, MEMBER_DOWN];
const SLOWNESS = [SLOW_DISK, OVERLOADED];

/** The result of `doctor --log`. */
export interface LogReport {
  /** Null if the lines fit several products. */
  readonly kind: string | null;
  /** Set if the lines show that a fork of that product has written them, such as `openbao`. */
  readonly fork?: string;
  readonly lines: number;
  /** The lines whose end a pager has cut off, so that their errors may be missing. */
  readonly cutLines: number;
  /** Set if lines were too long to be read whole, so that a fault may have been missed. */
  readonly skipped?: SkippedText;
  /** Set if lines hold zero bytes, as after a crash or in another encoding, so that a fault may have been missed. */
  readonly binaryLines?: number;
  /** The most telling of the conditions that are open at the end of the log. */
  readonly diagnosis: Diagnosis | null;
  /** What was wrong with each member: first what is open at the end, and then what is over, the latest first. */
  readonly conditions: readonly LogCondition[];
  /** The known messages, the most telling first. */
  readonly messages: readonly LoggedMessage[];
  /** The last errors that no known message explains, the newest first. */
  readonly errors: readonly LoggedError[];
  /** Set if no fault is open, and the log has records that look like one. These sentences explain them. */
  readonly notes?: readonly string[];
}

/** The messages of one member that have the same cause and are about the same peer. */
export interface LogCondition extends Quote {
  readonly cause: string;
  /** The id or the address of the other member that it is about. */
  readonly peer: string | null;
  readonly isOpen: boolean;
  /** Set for an open fault besides that of the diagnosis, if its record names its cause. */
  readonly repair?: string;
  /** The time of its first record. */
  readonly since: string | null;
  /** The time of an event that shows it to be over. Null if it is open, or was only not repeated. */
  readonly overBy: string | null;
}

/** A known message, and the last record that has it. */
export interface LoggedMessage extends Quote {
  readonly message: string;
  readonly causes: readonly string[];
  /** Whether its condition is over on every member. */
  readonly isPast: boolean;
}

/** The tables of one product, and how many records have shown that it has written the log. */
interface Candidate {
  readonly name: string;
  readonly rules: LogRules;
  signs: number;
  isFork: boolean;
}

/** Explains a log without any access to its cluster. */
export function explainLog(file: string, kind: ClusterKind | undefined): Promise<[LogReport, Command[]]> {
  return explainLines((onLine) => readLogLines(file, onLine), kind);
}

export async function explainLines(
  read: (onLine: (line: string) => void) => Promise<SkippedText | null> | void,
  kind: ClusterKind | undefined,
): Promise<[LogReport, Command[]]> {
  const candidates = await loadCandidates(kind);
  const tables = candidates.map(({ rules }) => rules);
  const vocabulary = vocabularyFor(kind, candidates);
  let records = 0;
  const onRecord = (record: LogRecord): void => {
    records += 1;
    if (records <= SIGNED_RECORDS) countSigns(candidates, record);
  };
  const scan = new LogScan(vocabulary, { onRecord });
  let binaryLines = 0;
  const onLine = (line: string): void => {
    if (line.includes('\0')) binaryLines += 1;
    scan.add(line);
  };
  const skipped = (await read(onLine)) ?? null;
  const timeline = scan.end();
  const { lines, cutLines, errors } = timeline;
  if (lines === 0)
    throw new UsageError(
      'the log is empty',
      'Most servers log to stderr. For a pod that has restarted, use kubectl logs --previous',
    );

  const writer = chooseWriter(candidates, timeline.sightings);
  const sightings = explainSightings(timeline, { writer: writer?.rules ?? null, all: tables, reads: 'log alone' });
  const first = chooseFirst(sightings.filter(({ isPast }) => !isPast));
  const notes = first === undefined ? listNotes(timeline, writer?.rules ?? null, tables) : [];
  const report: LogReport = {
    kind: kind ?? writer?.name ?? null,
    ...(writer?.isFork === true && writer.rules.fork !== undefined && { fork: writer.rules.fork.name }),
    lines,
    cutLines,
    ...(skipped !== null && { skipped }),
    ...(binaryLines > 0 && { binaryLines }),
    diagnosis: first === undefined ? null : diagnoseFrom(first, { ...timeline, sightings }),
    conditions: listConditions(sightings, first),
    messages: listMessages(sightings),
    errors,
    ...(notes.length > 0 && { notes }),
  };
  return [report, [nextAfter(first)]];
}

async function loadCandidates(kind: ClusterKind | undefined): Promise<Candidate[]> {
  const candidates: Candidate[] = [];
  for (const { name, health } of PRODUCTS) {
    const rules = kind === undefined || kind === name ? await health.loadLogRules?.() : undefined;
    if (rules !== undefined) candidates.push({ name, rules, signs: 0, isFork: false });
  }
  return candidates;
}

const vocabularies = new Map<ClusterKind | undefined, Vocabulary>();

/** The tables of all products are used together, because one product often logs the errors of another. */
function vocabularyFor(kind: ClusterKind | undefined, candidates: readonly Candidate[]): Vocabulary {
  const vocabulary = vocabularies.get(kind) ?? new Vocabulary(candidates.map(({ rules }) => rules));
  vocabularies.set(kind, vocabulary);
  return vocabulary;
}

function countSigns(candidates: readonly Candidate[], { program, text }: LogRecord): void {
  const line = program === null ? text : `${program}[0]: ${text}`;
  for (const candidate of candidates) {
    if (candidate.rules.signature.test(line)) candidate.signs += 1;
    if (candidate.rules.fork?.signature.test(line) === true) candidate.isFork = true;
  }
}

/** A single line may name another product than the one that wrote it, so a table that knows a message comes first. */
function chooseWriter(candidates: readonly Candidate[], sightings: readonly Sighting[]): Candidate | null {
  const knows = ({ rules }: Candidate): number =>
    Number(sightings.some(({ message }) => rules.messages.includes(message)));
  const compare = (a: Candidate, b: Candidate): number => knows(b) - knows(a) || b.signs - a.signs;
  const [best = null, second] = candidates.toSorted(compare);
  return best !== null && second !== undefined && compare(best, second) === 0 ? null : best;
}

function listGroups<T>(sightings: readonly T[], keyOf: (sighting: T) => unknown): [T, ...T[]][] {
  return [...groupBy(sightings, keyOf).values()];
}

function quoteOf(group: readonly [Sighting, ...Sighting[]]): Quote {
  const [{ lineNumber, line, time, member }] = group;
  return { count: group.reduce((sum, { count }) => sum + count, 0), lineNumber, line, time, member };
}

function listMessages(sightings: readonly Sighting[]): LoggedMessage[] {
  return listGroups(sightings, ({ message }) => message).map((group) => {
    const [{ message, causes, isPast }] = group;
    return { message: message.text, causes: [...new Set(causes.map(({ id }) => id))], ...quoteOf(group), isPast };
  });
}

/** Every election leaves the symptoms of a lost majority, so one that is over is not called that. */
function causeOf({ causes, message, isPast }: Sighting): string {
  return (isPast && isLeaderless(message) ? NO_LEADER : causes[0]).id;
}

function listConditions(sightings: readonly ExplainedSighting[], first: Sighting | undefined): LogCondition[] {
  const keyOf = (each: Sighting): string => JSON.stringify([each.member, causeOf(each), each.peer, each.isPast]);
  return listGroups(sightings, keyOf).map((group) => {
    const [{ peer, isPast, overBy }] = group;
    const [since = null] = group.flatMap((each) => each.since ?? []).sort();
    const cause = causeOf(group[0]);
    const isFurther = !isPast && cause !== first?.causes[0].id && namesOwnFault(group[0]);
    const repair = isFurther ? { repair: group[0].advice.repair } : {};
    return { cause, peer, isOpen: !isPast, since, overBy, ...repair, ...quoteOf(group) };
  });
}

/** A symptom may end with the first repair, and data is never given up for a fault that comes second. */
function namesOwnFault({ message, causes: [cause] }: Sighting): boolean {
  const isNamed = message.weight !== 'symptom' && message.precedence !== 'general' && !isFallback(message);
  return isNamed && !discardsData(cause) && cause.returns !== 'recover';
}

function discardsData({ id, returns }: Cause): boolean {
  return returns === 'replace' || id === MEMBER_REMOVED.id || id === OTHER_HISTORY.id;
}

export function describeAlternative({ summary, check }: Cause): string {
  return `Another possible cause: ${summary}. ${check}.`;
}

function diagnoseFrom(first: ExplainedSighting, { sightings, errors, lastLines }: Timeline): Diagnosis {
  const [cause, ...others] = first.causes;
  const { summary, check } = first.advice;
  const alike = [...new Set([first, ...sightings])].filter(
    ({ isPast, causes }) => !isPast && causes[0].id === cause.id,
  );
  const confirmation = isFallback(first.message) ? [] : [`This would confirm the cause: ${check}.`];
  const witnesses = listGroups(alike, ({ member, peer }) => `${member} ${peer}`).map(([each]) => each);
  // systemd's line says only that the server has ended, and its last error or its last line may say why.
  const isBare = isFallback(first.message) && first.message.precedence === 'general';
  const reasons = [...errors, ...lastLines.filter(({ member }) => member === first.member)];
  // An election says only that there is no leader. The calls that fail say which voters are missing, and where.
  const calls = sightings.filter(({ isPast, peer }) => isLeaderless(first.message) && !isPast && peer !== null);
  const missing = listGroups(calls, ({ peer }) => peer).map(([each]) => each);
  const shown = [...new Set([...witnesses, ...missing, ...alike])].slice(0, MAX_EVIDENCE);
  const own = findOwnTrouble(first, sightings);
  const quotes: Quote[] = [...shown, ...(own === undefined ? [] : [own]), ...(isBare ? reasons.slice(0, 1) : [])];
  const repair = own === undefined ? first.advice.repair : `${OWN_TROUBLE}. If they remain: ${first.advice.repair}`;
  const isOwn = ['start', 'seal', 'join', 'lasting'].includes(first.message.topic);
  const servers = witnesses.flatMap(
    ({ member, peer }) => (isOwn ? member : first.message.topic === 'peer' ? peer : null) ?? [],
  );
  return {
    cause: cause.id,
    summary,
    servers: [...new Set(servers)].sort(),
    evidence: [
      ...quotes.map(({ lineNumber, line }) => `line ${lineNumber}: ${line}`),
      ...[first.message.note ?? []].flat(),
    ],
    repair: isUnproven(first) ? `${KEEP_DATA}. If it is confirmed: ${repair}` : repair,
    unconfirmed: [[ONLY_LOG, ...confirmation].join(' '), ...others.map(describeAlternative)],
  };
}

/**
 * A record of the same member that shows its own host to be too slow, which absent peers cannot cause. It may be why its
 * calls time out, but not why one is refused.
 */
function findOwnTrouble(first: Sighting, sightings: readonly Sighting[]): Sighting | undefined {
  if (first.message.weight !== 'symptom' || !BLAMING_PEERS.includes(first.causes[0])) return undefined;
  const open = sightings.filter(({ isPast, member }) => !isPast && member === first.member);
  if (open.some(({ record }) => /connection refused/i.test(record))) return undefined;
  return open.find(
    ({ message: { topic, causes } }) => topic === 'speed' && causes.every((each) => SLOWNESS.includes(each)),
  );
}

/** Whether the repair gives up a member's data, although the record allows another cause. */
function isUnproven({ causes: [cause, ...others], message }: Sighting): boolean {
  return discardsData(cause) && (others.length > 0 || message.precedence === 'general' || message.weight === 'symptom');
}

/**
 * `recover run` examines the hosts before it proposes anything. Other repairs need paths and names that a log lacks.
 */
function nextAfter(first: Sighting | undefined): Command {
  const isRecovery =
    first !== undefined &&
    !isUnproven(first) &&
    first.causes.every(({ returns }) => returns === 'recover' || returns === 'replace');
  return command(isRecovery ? 'recover run' : 'doctor', [], { host: placeholder('hosts') });
}
