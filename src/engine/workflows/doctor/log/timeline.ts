// Replays the messages and events of all members in the order of their times. A message opens a condition, and an event
// closes it. The functions are pure.
import { CERTIFICATE_EXPIRED, CERTIFICATE_WRONG, MAJORITY_LOST, TLS_MISMATCH } from '../../../model/causes.ts';
import type { Cause, KnownMessage, LogEvent, Topic } from '../../../model/troubles.ts';
import type { MemberDigest, Series } from './digest.ts';
import { compareMoments, type Moment } from './records.ts';
import { isFallback } from './vocabulary.ts';
import { REPEATED_INSTALLS } from '../../../model/system-messages.ts';
import { CANNOT_CATCH_UP } from '../../../model/log-causes.ts';

/** A message that a fault causes comes at least this often. */
export const REPEATS = 3;
/** Requests and probes that began before a recovery fail for this long after it. */
const GRACE_MS = 10_000;
const SAME_INSTANT_MS = 50;
const STALL_MS = 2000;
const DYING_MS = 30_000;
/** A shutdown takes no longer than this. */
const SHUTDOWN_MS = 60_000;
/**
 * A message that is repeated while its condition lasts is over once the log has continued for this long without it.
 */
const FADES_AFTER_MS = 5 * 60_000;
const FAULT_FADES_AFTER_MS = 60 * 60_000;
/** Installs that lie further apart follow separate outages. */
const INSTALLS_WITHIN_MS = 60 * 60_000;
const FADES_AFTER = { lines: 200, ms: 60_000 };

const NO_CONNECTION =
  /connection refused|actively refused|no route to host|no such host|i\/o timeout|network is unreachable/;

/** The topics that an event closes on the member that has logged it. */
const CLOSES: Readonly<Record<LogEvent, readonly Topic[]>> = {
  start: [],
  stop: [],
  running: ['start'],
  leader: ['start', 'join', 'election', 'leader'],
  follower: ['election', 'leader', 'peer'],
  joined: ['join', 'leader'],
  unsealed: ['seal', 'join'],
  disarmed: ['alarm'],
  peer: ['peer', 'link'],
  served: ['client', 'leader'],
  installed: [],
};
/** After one of these, a server is at work, and whatever it has logged before its last start is over. */
const AT_WORK: readonly LogEvent[] = ['leader', 'follower', 'unsealed'];

/** The state of one series of messages. */
export interface Condition {
  readonly member: MemberState;
  readonly series: Series;
  readonly message: KnownMessage;
  /** When it was last opened, and last confirmed. */
  since: Moment;
  latest: Moment;
  /** The start of the server after which it was last confirmed. */
  run: number;
  /** The moments since it was last opened, without those that only lagged behind a recovery. */
  confirmations: Moment[];
  isOpen: boolean;
  /** The event that has closed it. Null if it is open, or was not repeated. */
  closedAt: Moment | null;
}

export class MemberState {
  readonly conditions = new Map<Series, Condition>();
  readonly shutdowns: { from: Moment; to: Moment | null }[] = [];
  run = 0;
  startedAt: Moment | null = null;
  /** When it last got a leader or stopped campaigning, since its last start. */
  workedAt: Moment | null = null;
  /** The same, unless it has been without a leader since. */
  settledAt: Moment | null = null;
  /** Whether the last thing that it has said about a leader is that it has one. */
  hasLeader = false;
  readonly peersBackAt = new Map<string, Moment>();
  readonly last: Moment;
  readonly lastCalm: Moment | null;

  constructor(
    readonly name: string | null,
    readonly digests: readonly MemberDigest[],
  ) {
    this.last = latestOf(digests.map(({ last }) => last)) as Moment;
    this.lastCalm = latestOf(digests.flatMap(({ lastCalm }) => lastCalm ?? []));
  }

  get open(): Condition[] {
    return [...this.conditions.values()].filter(({ isOpen }) => isOpen);
  }

  isStoppingAt(moment: Moment): boolean {
    const shutdown = this.shutdowns.findLast(({ from }) => compareMoments(from, moment) <= 0);
    if (shutdown === undefined || moment.ms - shutdown.from.ms > SHUTDOWN_MS) return false;
    return shutdown.to === null || compareMoments(moment, shutdown.to) < 0;
  }
}

/** Any client with a wrong certificate leaves such a line. */
export function isAboutTls(cause: Cause): boolean {
  return cause === CERTIFICATE_WRONG || cause === CERTIFICATE_EXPIRED || cause === TLS_MISMATCH;
}

export function isLeaderless({ topic }: KnownMessage): boolean {
  return topic === 'election' || topic === 'leader';
}

/** Whether no connection could be made to another member. */
export function isFailedCall({ message, series }: Condition): boolean {
  return (message.topic === 'peer' || isLeaderless(message)) && NO_CONNECTION.test(series.last.text);
}

export function replay(digests: ReadonlyMap<string | null, readonly MemberDigest[]>): MemberState[] {
  const members = [...digests].map(([name, own]) => new MemberState(name, own));
  const steps = members.flatMap((member) =>
    member.digests
      .flatMap(({ series }) => [...series.values()].flatMap((byKey) => [...byKey.values()]))
      .flatMap((series) => series.moments.map((moment) => ({ member, series, moment }))),
  );
  // The events of a record come before its message.
  const isMessage = ({ what }: Series): number => Number(typeof what !== 'string');
  steps.sort((a, b) => compareMoments(a.moment, b.moment) || isMessage(a.series) - isMessage(b.series));
  for (const { member, series, moment } of steps)
    if (typeof series.what !== 'string') confirm(member, series, series.what, moment);
    else {
      note(member, series.what, moment);
      for (const each of members) close(each, series, moment, each === member ? 'own' : 'other');
    }
  for (const member of members) {
    const over = member.open.filter((condition) => hasFaded(condition) || isIsolated(condition));
    for (const condition of over) condition.isOpen = false;
    noteInstallLoop(member);
  }
  return members;
}

/** A fault can consist of successes. It lasts while the next install is not overdue. */
function noteInstallLoop(member: MemberState): void {
  const [series] = member.digests.flatMap((digest) => [...(digest.series.get('installed')?.values() ?? [])]);
  const { startedAt, peersBackAt, run, last } = member;
  // A leader says so when a follower has caught up.
  const from = latestOf([startedAt ?? [], ...peersBackAt.values()].flat());
  const recent = (series?.moments ?? [])
    .filter((moment) => from === null || compareMoments(moment, from) > 0)
    .toSorted(compareMoments)
    .slice(-REPEATS);
  const [since, latest] = [recent[0], recent.at(-1)];
  if (series === undefined || since === undefined || latest === undefined || recent.length < REPEATS) return;
  const spanMs = latest.ms - since.ms;
  // A leader also tries again and again if the transfer fails, or the follower is down.
  const hasFailed = (each: Condition): boolean =>
    (each.message.causes[0] === CANNOT_CATCH_UP || isFailedCall(each)) && compareMoments(each.latest, since) > 0;
  if (spanMs > INSTALLS_WITHIN_MS || [...member.conditions.values()].some(hasFailed)) return;
  const isOpen = last.ms - latest.ms <= Math.max(spanMs, GRACE_MS);
  const condition = { member, series, message: REPEATED_INSTALLS, since, latest, run, confirmations: recent };
  member.conditions.set(series, { ...condition, isOpen, closedAt: null });
}

function note(member: MemberState, event: LogEvent, moment: Moment): void {
  if (event === 'stop') member.shutdowns.push({ from: moment, to: null });
  if (event === 'start') {
    const shutdown = member.shutdowns.at(-1);
    if (shutdown !== undefined) shutdown.to ??= moment;
    member.run += 1;
    member.startedAt = moment;
    member.workedAt = null;
    member.settledAt = null;
    member.hasLeader = false;
  }
  if (event === 'leader' || event === 'follower') Object.assign(member, { workedAt: moment, settledAt: moment });
  if (event === 'leader') member.hasLeader = true;
}

function close(member: MemberState, { what, peer }: Series, moment: Moment, whose: 'own' | 'other'): void {
  const event = what as LogEvent;
  // A leader, the end of an alarm and the return of a peer are facts about the whole cluster.
  const isShared = event === 'leader' || event === 'disarmed' || (event === 'peer' && peer !== null);
  if (whose === 'other' && !isShared) return;
  if (event === 'follower' && isSteppingDownAlone(member, moment)) return;
  if (event === 'peer' && peer !== null && whose === 'own') member.peersBackAt.set(peer, moment);
  for (const condition of member.conditions.values()) {
    if (!condition.isOpen) continue;
    const isOver = whose === 'own' ? closesOwn(condition, event, peer, moment) : closesOther(condition, event, peer);
    if (!isOver) continue;
    condition.isOpen = false;
    condition.closedAt = moment;
  }
}

/** A leader that reaches no majority becomes a follower too. */
function isSteppingDownAlone({ open }: MemberState, moment: Moment): boolean {
  const hasJustLost = ({ message, latest }: Condition): boolean =>
    message.topic === 'election' && moment.ms - latest.ms < SAME_INSTANT_MS;
  return (
    open.some(hasJustLost) && open.some((condition) => condition.message.topic === 'peer' && isFailedCall(condition))
  );
}

function closesOwn(condition: Condition, event: LogEvent, peer: string | null, moment: Moment): boolean {
  const { member, message, series, run, latest } = condition;
  const { topic } = message;
  const isOfEarlierRun = run < member.run;
  if (isOfEarlierRun && AT_WORK.includes(event) && topic !== 'alarm' && topic !== 'start')
    // Servers that refuse each other begin as followers too.
    return event === 'leader' || (topic !== 'seal' && topic !== 'join') || CLOSES[event].includes(topic);
  // Without a leader, every request is slow.
  if (topic === 'client' && event === 'leader') return message.weight === 'symptom';
  if (topic === 'speed') return event === 'leader' && message.causes.includes(MAJORITY_LOST);
  if (!CLOSES[event].includes(topic)) return false;
  if (event === 'peer') return series.peer === null ? topic === 'peer' : series.peer === peer;
  if (event === 'follower') return topic === 'peer' || message.isOnce !== true;
  // The other threads of a server log on for a moment after its fatal error.
  const isDying = series.isFatal && !isOfEarlierRun && latest.ms > 0 && moment.ms - latest.ms < GRACE_MS;
  return !isDying;
}

function closesOther({ message, series }: Condition, event: LogEvent, peer: string | null): boolean {
  if (event === 'leader') return isLeaderless(message);
  // A peer that another member reaches may still be cut off from this one, but then a message is repeated.
  if (event === 'peer') return message.topic === 'peer' && series.peer === peer;
  return message.topic === 'alarm';
}

function confirm(member: MemberState, series: Series, message: KnownMessage, moment: Moment): void {
  const isEnd = message.weight === 'fatal' && !isFallback(message);
  if (!isEnd && member.isStoppingAt(moment)) return;
  if (series.isFatal && message.precedence !== 'general') supersedeEarlierEnds(member, moment);
  const isLate = lagsBehindRecovery(member, series, message, moment);
  if (isLeaderless(message) && !isLate) Object.assign(member, { hasLeader: false, settledAt: null });
  const known = member.conditions.get(series);
  if (known?.isOpen === true) {
    Object.assign(known, { latest: moment, run: member.run });
    if (!isLate) known.confirmations.push(moment);
    return;
  }
  member.conditions.set(series, {
    member,
    series,
    message,
    since: known === undefined && mayBeSinceFirst(member, series) ? series.first : moment,
    latest: moment,
    run: member.run,
    confirmations: isLate ? [] : [moment],
    isOpen: !isLate,
    closedAt: null,
  });
}

/**
 * Only the latest moments of a long series are kept. It is one condition if nothing has been settled since its first.
 */
function mayBeSinceFirst({ workedAt, peersBackAt }: MemberState, series: Series): boolean {
  const settled = latestOf([workedAt ?? [], peersBackAt.get(series.peer ?? '') ?? []].flat());
  return series.count > series.moments.length && (settled === null || compareMoments(settled, series.first) < 0);
}

/** A server that ends for a new reason has got past the old one. */
function supersedeEarlierEnds(member: MemberState, moment: Moment): void {
  for (const condition of member.open)
    if (condition.message.topic === 'start' && condition.run < member.run)
      Object.assign(condition, { isOpen: false, closedAt: moment });
}

function lagsBehindRecovery(member: MemberState, series: Series, message: KnownMessage, moment: Moment): boolean {
  if (message.isOnce === true || series.isFatal || moment.ms === 0) return false;
  const isSoonAfter = (recovery: Moment | null | undefined): boolean =>
    recovery != null && moment.ms - recovery.ms < GRACE_MS;
  if (message.topic === 'peer') return isSoonAfter(member.peersBackAt.get(series.peer ?? ''));
  const waitsForLeader =
    message.topic === 'leader' || (message.topic === 'speed' && message.causes.includes(MAJORITY_LOST));
  return waitsForLeader && (member.hasLeader || message.topic === 'leader') && isSoonAfter(member.settledAt);
}

function hasFaded(condition: Condition): boolean {
  const { member, message, series, latest } = condition;
  if (message.weight === 'fatal' && message.precedence === 'general' && hasSurvived(condition)) return true;
  if (message.isOnce === true || series.isFatal || message.topic === 'seal') return false;
  const from = latestOf([latest, member.startedAt ?? latest]) ?? latest;
  // An excerpt has gaps, so a named fault gets more time unless the server was seen to work.
  const patienceMs = message.weight === 'symptom' || member.workedAt !== null ? FADES_AFTER_MS : FAULT_FADES_AFTER_MS;
  if ((member.lastCalm?.ms ?? 0) - from.ms > patienceMs && from.ms > 0) return true;
  const isLongAgo = member.last.ms === 0 || member.last.ms - from.ms > FADES_AFTER.ms;
  return isPassing(message) && isLongAgo && member.last.order - from.order > FADES_AFTER.lines;
}

/** A server that logs on after such an error has met it in some other file or port than those that it needs. */
export function hasSurvived({ member, series, latest, run }: Condition): boolean {
  return !series.isFatal && run === member.run && latest.ms > 0 && member.last.ms - latest.ms > DYING_MS;
}

function isPassing({ weight, topic, causes }: KnownMessage): boolean {
  return weight === 'symptom' || topic === 'client' || (weight === 'fault' && isAboutTls(causes[0]));
}

/** A server at work logs a slow request, a missed heartbeat or a failed handshake now and then. */
function isIsolated({ member, message, series, latest }: Condition): boolean {
  const { topic, weight, causes } = message;
  if (member.workedAt === null || message.isOnce === true || series.isFatal) return false;
  const isTls = isAboutTls(causes[0]);
  if (!isTls && (weight !== 'symptom' || !['peer', 'speed', 'client'].includes(topic))) return false;
  if (!isTls && message.precedence === 'general') return true;
  const moments = member.open
    .filter((other) => other.message.causes[0] === causes[0] && other.message.topic === topic)
    .flatMap(({ confirmations }) => confirmations)
    .filter(({ ms }) => member.last.ms - ms <= FADES_AFTER_MS);
  // A server calls itself when it starts, so a handshake that fails then shows a wrong setting.
  const isAtStart = member.startedAt !== null && latest.ms > 0 && latest.ms - member.workedAt.ms < STALL_MS;
  if (isTls) return moments.length < 2 && !(isAtStart && member.last.ms - latest.ms < GRACE_MS);
  // One stall delays many requests at once.
  const isStall = topic === 'speed' && member.hasLeader && latest.ms > 0;
  return new Set(moments.map(({ ms, order }) => (isStall ? Math.floor(ms / STALL_MS) : order))).size < REPEATS;
}

function latestOf(moments: readonly Moment[]): Moment | null {
  return moments.reduce<Moment | null>((a, b) => (a === null || compareMoments(b, a) > 0 ? b : a), null);
}
