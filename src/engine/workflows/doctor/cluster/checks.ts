import { InspectorError } from '../../../errors.ts';
import type { PromotionDelay, StateHash } from '../../../live/cluster.ts';
import { clusterChecks, compareStates, oddMember } from '../../../live/cluster-checks.ts';
import {
  type LiveMember,
  type MemberList,
  nameOf,
  OTHER_MACHINE_FIX,
  UNEQUAL_SETTINGS_FIX,
  toleranceOf,
} from '../../../live/member-list.ts';
import { UNREAD_FIX, unreadChecks } from '../../../live/unread-endpoints.ts';
import { type DoctorCheck, good, notKnown, unread, warning, wrong } from '../../../model/doctor-check.ts';
import { parseHost } from '../../../system/route.ts';
import { isLoopback } from './host-commands.ts';
import { hasMovedMajority, IF_LOST, ifMoved, movedAdvice } from './outage.ts';
import { type RoundTrip, roundTripCheck } from './round-trip.ts';
import type { EndpointRow } from '../../../cluster/endpoints.ts';
import type { Product } from '../../../products/product.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import type { EndpointReply, ShownCertificate, MemberVitals } from './probes.ts';
import { commandText, helpText, unquoted } from '../../../model/command.ts';
import { showDuration, showList } from '../../../model/measure-words.ts';
import { compareVersions } from '../../../model/version.ts';
import { isDenied } from '../../../live/failures.ts';
import { describeDelay, isLongDelay } from '../../../live/promotion-delay.ts';
import type { Obstacle } from '../../../live/upgrade-rules.ts';

/** The observations from two samples of a running cluster. */
export interface ClusterFacts {
  readonly product: Product;
  readonly first: MemberList;
  readonly last: MemberList;
  readonly betweenMs: number;
  /** The reply of each endpoint; empty if only one was given. */
  readonly replies: readonly EndpointReply[];
  /** Whether a read that needs a majority was answered; null if it was not tried or not permitted. */
  readonly majorityAnswers: boolean | null;
  /** The vitals of the members that report them. */
  readonly vitals: readonly MemberVitals[];
  readonly certificates: readonly ShownCertificate[];
  readonly peerCertificates: readonly ShownCertificate[];
  /** From this machine; null if the connections go through ssh. */
  readonly roundTrips: readonly RoundTrip[] | null;
  /** What each endpoint says about itself; empty if nothing gave a reason to ask. */
  readonly rows: readonly EndpointRow[];
  /** Read only if a server waits for its vote. */
  readonly promotionDelay?: PromotionDelay | null;
  readonly nowMs: number;
}

/** Returns all checks in the order of the report. `stored` holds those of the members' states and databases. */
export function listChecks(facts: ClusterFacts, stored: readonly DoctorCheck[], alarmFix: string): DoctorCheck[] {
  const { last, replies } = facts;
  const [leader, members, margin, alarms] = basicChecks(last, replies, alarmFix);
  const moved = movedCheck(facts);
  const setup = [
    ...endpointCheck(last, replies),
    moved === null ? addressCheck(last, facts.product) : null,
    ...settingsCheck(last),
  ];
  const [version, conditions] = [
    versionCheck(last, facts.product),
    [...conditionChecks(facts), ...roundTripCheck(last, facts.vitals, facts.roundTrips)],
  ];
  // Without a leader, this is the order in which to fix them: each check matters only once those before it pass.
  const checks =
    last.leader === null
      ? [leader, members, moved, leaderlessChecks(facts), setup, conditions, alarms, stored, version, margin]
      : [
          leader,
          members,
          margin,
          learnerCheck(facts),
          unpromotedCheck(facts),
          progressChecks(facts),
          alarms,
          version,
          setup,
          stored,
          conditions,
        ];
  return checks.flat().flatMap((check) => check ?? []);
}

/** Checks a cluster without a leader: whether a majority answers, and whether elections are being held. */
export function leaderlessChecks(facts: ClusterFacts): DoctorCheck[] {
  const majority = majorityCheck(facts);
  return [majority, termCheck(facts, hasMovedMajority(facts.last) ? null : majority.ok)];
}

function majorityCheck({ last }: ClusterFacts): DoctorCheck {
  const name = 'majority';
  const { voters, quorum } = toleranceOf(last.members);
  const isVoter = ({ role }: LiveMember): boolean => role === 'voter';
  const up = last.members.filter((member) => isVoter(member) && member.healthy);
  const silent = last.members.filter((member) => isVoter(member) && !member.healthy);
  const detail = `${up.length} of ${voters} voters ${up.length === 1 ? 'answers' : 'answer'}, ${quorum} are needed`;
  if (up.length >= quorum) return good(name, detail);
  if (hasMovedMajority(last)) return good(name, 'a majority of the voters is running, but not at the listed addresses');
  const unknown = silent.filter(({ isUnknown }) => isUnknown === true);
  if (up.length + unknown.length < quorum) return wrong(name, detail, majorityAdvice(last, silent));
  const names = showList(unknown.map(({ id }) => nameOf(last, id)).toSorted());
  const fix = `Name all endpoints or hosts, and bring back the members that are down. ${IF_LOST}`;
  return { ...notKnown(name, `${detail}; ${names} could not be asked`), fix };
}

/** A member that was added but never ran only needs starting. One that ran before may have lost its disk. */
function majorityAdvice(list: MemberList, silent: readonly LiveMember[]): string {
  const names = (members: readonly LiveMember[]): string =>
    showList(members.map(({ id }) => nameOf(list, id)).toSorted());
  const fresh = silent.filter(({ hasStarted }) => hasStarted === false);
  if (fresh.length > 0)
    return (
      `Start the member that was added at ${showList(fresh.flatMap(({ addresses }) => addresses))}: ` +
      'it already counts towards the quorum'
    );
  return `Bring back ${names(silent)}. ${IF_LOST}`;
}

function termCheck({ first, last, betweenMs, product }: ClusterFacts, hasMajority: boolean | null): DoctorCheck {
  const name = 'term';
  const during = `in ${showDuration(betweenMs)}`;
  const isRising = last.term > first.term;
  if (last.term === 0) return notKnown(name, 'the servers do not report it to this token');
  const seen = isRising ? `rose from ${first.term} to ${last.term} ${during}` : `stays at ${last.term}`;
  if (hasMajority === false)
    return { name, ok: null, detail: `${last.term}; no election can be won without a majority` };
  if (hasMajority === null) return { name, ok: null, detail: seen };
  return isRising
    ? wrong(
        name,
        `${seen}: elections are held, but no member wins`,
        `Votes come too late or not at all. Check the disks, and that the members reach each other. ${ifMoved(product)}`,
      )
    : wrong(
        name,
        `${seen}: no member starts an election, or its requests do not arrive`,
        `Check that the members reach each other at ${showList(last.members.flatMap(({ addresses }) => addresses))}. ` +
          ifMoved(product),
      );
}

/** A member that lags by more entries than this is not merely one heartbeat late. */
const FAR_BEHIND = 1000;

/**
 * Checks a cluster with a leader: whether all members see the same one, entries are committed, and followers keep up.
 */
export function progressChecks(facts: ClusterFacts): DoctorCheck[] {
  return [...agreementCheck(facts), commitCheck(facts), lagCheck(facts)];
}

function agreementCheck({ first, last, replies }: ClusterFacts): DoctorCheck[] {
  const name = 'agreement';
  const answered = replies.flatMap((reply) => (reply.list === null ? [] : [reply]));
  if (answered.length < 2) return [];
  const called = (id: string | null): string => (id === null ? 'no leader' : nameOf(last, id));
  if (first.leader !== last.leader)
    return [{ name, ok: null, detail: `the leadership moved from ${called(first.leader)} to ${called(last.leader)}` }];
  const apart = answered.filter(({ list }) => list.leader !== last.leader);
  if (apart.length === 0) return [good(name, `${answered.length} endpoints see the same leader`)];
  // A member that was down during its removal has not learned of it, and gets no answer from the others.
  const isFormer = ({ endpoint, list }: (typeof apart)[number]): boolean =>
    list.members.some(
      ({ id, addresses, clientUrls = [] }) =>
        [...addresses, ...clientUrls].includes(endpoint) && !last.members.some((member) => member.id === id),
    );
  if (apart.every(isFormer))
    return [
      warning(
        name,
        `the server at ${showList(apart.map(({ endpoint }) => endpoint))} is no longer a member`,
        'Stop it, set its data aside, and leave its endpoint out',
      ),
    ];
  const shown = apart.map(({ endpoint, list }) => `${endpoint} sees ${called(list.leader)}, term ${list.term}`);
  const detail = `${shown.join('; ')}; the others see ${called(last.leader)}, term ${last.term}`;
  return [wrong(name, detail, 'Read its log, and check the network between the peer addresses')];
}

function commitCheck({ first, last, betweenMs, majorityAnswers }: ClusterFacts): DoctorCheck {
  const name = 'commit';
  const during = showDuration(betweenMs);
  if (last.commitIndex > first.commitIndex)
    return good(name, `moves: ${first.commitIndex} to ${last.commitIndex} in ${during}`);
  const stands = `stands at ${last.commitIndex} for ${during}`;
  if (majorityAnswers === null) return notKnown(name, `it ${stands}, and a read was not permitted or not possible`);
  return majorityAnswers
    ? good(name, `${stands}: no writes; a majority answers reads`)
    : wrong(
        name,
        `${stands}, and no request that needs a majority is answered`,
        `Writes wait as well. Examine the hosts of the members: ${commandText('doctor host')}`,
      );
}

function lagCheck({ first, last }: ClusterFacts): DoctorCheck {
  const name = 'lag';
  const lagIn = (list: typeof last, id: string): number => list.members.find((member) => member.id === id)?.lag ?? 0;
  const behind = last.members.filter(({ id, lag }) => (lag ?? 0) > FAR_BEHIND && (lag ?? 0) >= lagIn(first, id));
  if (behind.length > 0)
    return warning(
      name,
      `${showList(behind.map(({ id, lag }) => `${nameOf(last, id)} is ${lag} entries behind`))}, and not catching up`,
      `Examine its host: ${commandText('doctor host')}`,
    );
  const known = last.members.filter(({ lag }) => lag !== null);
  if (known.length === 0) return notKnown(name, 'the members do not report it');
  const most = Math.max(...known.map(({ lag }) => lag ?? 0));
  return good(name, most === 0 ? 'none' : `at most ${most} entries`);
}

const DAY_MS = 86_400_000;
const SOON_DAYS = 30;
/** The Date header has a resolution of one second. */
const CLOCKS_APART_MS = 2000;
/** 10 ms is advised, but the histogram's buckets end at 8, 16 and 32 ms. */
const SLOW_SYNC_MS = 16;

/** Checks what elections and writes depend on: connections, disks, clocks and certificates. */
export function conditionChecks(facts: ClusterFacts): DoctorCheck[] {
  const { vitals, last } = facts;
  return [
    ...(vitals.length === 0 ? [] : [linkCheck(vitals, last), syncCheck(vitals, last), ...fileCheck(vitals, last)]),
    ...clockCheck(vitals, last),
    ...certificateCheck('certificates', facts.certificates, facts.nowMs),
    ...peerCertificateCheck(facts),
  ];
}

/** Reports members that are up but cannot reach each other. Members that are down are reported by another check. */
function linkCheck(vitals: readonly MemberVitals[], list: MemberList): DoctorCheck {
  const name = 'links';
  const isUp = (id: string): boolean => vitals.some(({ member }) => member === id);
  const cut = vitals.flatMap(({ member, cutOff }) =>
    cutOff.filter(isUp).map((other) => `${nameOf(list, member)} does not reach ${nameOf(list, other)}`),
  );
  if (cut.length === 0)
    return good(name, vitals.length === 1 ? 'one member answers' : 'the members that answer reach each other');
  const detail = `${cut.join(', ')}, though they are up`;
  const fix = 'Check the network, firewalls and peer certificates between their peer addresses';
  return list.leader === null ? wrong(name, detail, fix) : warning(name, detail, fix);
}

function syncCheck(vitals: readonly MemberVitals[], list: MemberList): DoctorCheck {
  const name = 'fsync';
  const known = vitals.flatMap(({ member, syncMs }) => (syncMs === null ? [] : [{ member, syncMs }]));
  if (known.length === 0) return notKnown(name, 'too few writes since the members started');
  const shown = (ms: number): string => (ms === Infinity ? 'more than 8 s' : `${Math.round(ms)} ms`);
  const slow = known.filter(({ syncMs }) => syncMs > SLOW_SYNC_MS);
  return slow.length === 0
    ? good(name, `99 % of writes within ${shown(Math.max(...known.map(({ syncMs }) => syncMs)))} on every member`)
    : warning(
        name,
        `99 % of writes within ${showList(slow.map(({ member, syncMs }) => `${shown(syncMs)} on ${nameOf(list, member)}`))}; ` +
          'at most 10 ms is advised',
        `A slow disk delays heartbeats and elections. Measure it there: ${commandText('doctor host')}`,
      );
}

function fileCheck(vitals: readonly MemberVitals[], list: MemberList): DoctorCheck[] {
  const full = vitals.filter(({ openFiles, maxFiles }) => maxFiles !== null && (openFiles ?? 0) > 0.8 * maxFiles);
  return full.map(({ member, openFiles, maxFiles }) =>
    warning(
      'open-files',
      `${nameOf(list, member)} has ${openFiles} of ${maxFiles} files and connections open`,
      'Raise LimitNOFILE in its unit, and look for clients that do not close their connections',
    ),
  );
}

function clockCheck(vitals: readonly MemberVitals[], list: MemberList): DoctorCheck[] {
  const name = 'clocks';
  const sorted = vitals
    .flatMap(({ member, aheadMs }) => (aheadMs === null ? [] : [{ member, aheadMs }]))
    .toSorted((a, b) => a.aheadMs - b.aheadMs);
  const [slowest, fastest] = [sorted[0], sorted.at(-1)];
  if (slowest === undefined || fastest === undefined) return [];
  const apartMs = fastest.aheadMs - slowest.aheadMs;
  const seconds = (ms: number): string => `${Math.round(Math.abs(ms) / 1000)} s`;
  const fix = 'Leases and certificates depend on the clock. Synchronise it: timedatectl set-ntp true, or start chronyd';
  const apart = `${nameOf(list, fastest.member)} is ${seconds(apartMs)} ahead of ${nameOf(list, slowest.member)}`;
  if (apartMs > CLOCKS_APART_MS) return [warning(name, apart, fix)];
  const offset = `the members are ${seconds(slowest.aheadMs)} ${slowest.aheadMs > 0 ? 'ahead of' : 'behind'} this host`;
  if (Math.abs(slowest.aheadMs) > CLOCKS_APART_MS && Math.abs(fastest.aheadMs) > CLOCKS_APART_MS)
    return [warning(name, offset, fix)];
  return [good(name, 'apart by less than 2 s')];
}

function certificateCheck(name: string, certificates: readonly ShownCertificate[], nowMs: number): DoctorCheck[] {
  const [first] = certificates
    .flatMap(({ endpoint, validToMs }) => (validToMs === null ? [] : [{ endpoint, validToMs }]))
    .toSorted((a, b) => a.validToMs - b.validToMs);
  if (first === undefined)
    return certificates.length === 0 ? [] : [notKnown(name, 'none is presented to this machine')];
  const day = new Date(first.validToMs).toISOString().slice(0, 10);
  const days = Math.floor((first.validToMs - nowMs) / DAY_MS);
  const fix = `Renew it, and let the server load it. This names the file, and shows whether it is renewed already: ${commandText('doctor host')}`;
  if (days < 0) return [wrong(name, `the certificate of ${first.endpoint} expired on ${day}`, fix)];
  if (days < SOON_DAYS)
    return [warning(name, `the certificate of ${first.endpoint} expires on ${day}, in ${days} days`, fix)];
  const unseen = certificates.filter(({ validToMs }) => validToMs === null).map(({ endpoint }) => endpoint);
  const detail = `the first expires on ${day}`;
  return [unseen.length === 0 ? good(name, detail) : notKnown(name, `none seen at ${showList(unseen)}; ${detail}`)];
}

/** Other members connect to exactly the listed address, whereas a client may expect another name than it dials. */
function peerCertificateCheck({ peerCertificates, last, nowMs }: ClusterFacts): DoctorCheck[] {
  const name = 'peer-certificates';
  const reported = last.members.flatMap(({ id, certificateEnds }) =>
    certificateEnds === undefined ? [] : [{ endpoint: nameOf(last, id), validToMs: Date.parse(certificateEnds) }],
  );
  const checks = certificateCheck(name, [...peerCertificates, ...reported], nowMs);
  const unfit = peerCertificates.find(({ otherNames }) => otherNames !== undefined);
  if (unfit === undefined || checks[0]?.ok === false) return checks;
  const detail = `the certificate of ${unfit.endpoint} is valid only for ${unfit.otherNames}`;
  return [warning(name, detail, `Reissue it with ${parseHost(unfit.endpoint)} as a subject alternative name`)];
}

/** Learners that only wait to be promoted. Where servers join by themselves, the leader decides who votes. */
export function waitingLearners(list: MemberList, { membership }: Product): LiveMember[] {
  if (list.leader === null || membership.joinsByItself) return [];
  return list.members.filter(({ role, healthy, lag }) => role === 'learner' && healthy && (lag ?? 0) <= FAR_BEHIND);
}

/** The servers that are healthy and have no vote, where the cluster gives that by itself. */
export function listUnpromoted(list: MemberList, { membership }: Product): LiveMember[] {
  if (list.leader === null || !membership.joinsByItself) return [];
  return list.members.filter(({ role, healthy }) => role === 'learner' && healthy);
}

function unpromotedCheck({ last, product, promotionDelay: delay }: ClusterFacts): DoctorCheck[] {
  const names = listUnpromoted(last, product).map(({ id }) => nameOf(last, id));
  if (names.length === 0) return [];
  const detail = `${showList(names)} ${names.length === 1 ? 'has caught up, but does' : 'have caught up, but do'} not vote`;
  if (isLongDelay(delay))
    return [
      warning('learners', `${detail}: ${describeDelay(delay)}`, `Wait for that, or shorten it: ${delay.shorten}`),
    ];
  const fix =
    "A new server gets its vote within a minute. If this remains, and it is not meant as a non-voter, read the leader's log";
  return [warning('learners', detail, fix)];
}

function learnerCheck({ last, product }: ClusterFacts): DoctorCheck[] {
  const names = waitingLearners(last, product).map(({ id }) => nameOf(last, id));
  if (names[0] === undefined) return [];
  const detail = `${showList(names)} ${names.length === 1 ? 'has caught up, but does' : 'have caught up, but do'} not vote`;
  return [warning('learners', detail, commandText('member promote', [names[0]]))];
}

/** Servers that have moved still call each other at the addresses in their configuration. */
function movedCheck({ last, rows, product }: ClusterFacts): DoctorCheck | null {
  const now = last.members.map((member) => {
    const present = rows.find(({ memberId }) => memberId === member.id)?.peerAddress ?? member.movedTo;
    return { ...member, present, hasMoved: present !== undefined && !member.addresses.includes(present) };
  });
  const moved = now.filter(({ hasMoved }) => hasMoved);
  if (last.leader !== null || moved.length === 0) return null;
  const detail = moved.map(({ id, addresses, present }) => `${nameOf(last, id)} is at ${present}, not ${addresses[0]}`);
  const moves = now
    .filter(({ role }) => role === 'voter')
    .map(({ id, present }) => (present === undefined ? unquoted(`${shellQuote(id)}=<host:port>`) : `${id}=${present}`));
  return wrong(
    'addresses',
    `the members have other addresses than their configuration lists: ${detail.join('; ')}`,
    `Give them back their old addresses, or ${movedAdvice(product, moves)}`,
  );
}

/**
 * Returns the basic health checks that other commands make too, with advice and the problem of each unhealthy member.
 */
export function basicChecks(list: MemberList, replies: readonly EndpointReply[], alarmFix = ''): DoctorCheck[] {
  const hasLearner = list.members.some(({ role }) => role === 'learner');
  const unhealthy = list.members.filter(({ healthy }) => !healthy);
  const fixes: Readonly<Record<string, string>> = {
    members: [...new Set(unhealthy.map((member) => memberAdvice(member, replies)))].join('. '),
    margin:
      unhealthy.length > 0
        ? 'Bring back the members that are down'
        : hasLearner
          ? 'A learner does not count until it has caught up and is promoted'
          : `Add members: ${helpText('member add')}`,
    alarms: alarmFix,
  };
  const silentLeader = unhealthy.find(({ id }) => id === list.leader);
  return clusterChecks(list).map((check) => {
    if (check.name === 'leader' && silentLeader !== undefined)
      return warning(
        'leader',
        `${check.detail} according to the others, but it does not answer`,
        'If the commit check fails too, a new leader will be elected shortly',
      );
    // Without a leader no member receives entries, so an answer does not show that it works.
    if (list.leader === null && check.ok === true) {
      if (check.name === 'members') return good('members', `${list.members.length} listed, all answer`);
      if (check.name === 'margin') return notKnown('margin', 'there is no leader');
    }
    // Without a leader, the checks that follow give the advice.
    const fix = check.ok === true || list.leader === null ? undefined : fixes[check.name];
    const detail =
      check.name === 'members' && unhealthy.length > 0
        ? unhealthy
            .map((member) => `${nameOf(list, member.id)}: ${describeProblem(member, replies)}`)
            .toSorted()
            .join('; ')
        : check.detail;
    return { ...check, detail, ...(fix === undefined ? {} : { fix }) };
  });
}

function memberAdvice(
  { id, otherMachine, hasStarted, clientUrls }: LiveMember,
  replies: readonly EndpointReply[],
): string {
  if (otherMachine !== undefined) return OTHER_MACHINE_FIX;
  if (hasStarted === false) return `Start the new member, or remove it: ${commandText('member remove', [id])}`;
  // Where members do not list their client addresses, any endpoint that does not answer may be theirs.
  const hints = replies.flatMap((reply) =>
    reply.list === null && reply.hint !== '' && (clientUrls === undefined || isAmong(clientUrls, reply.endpoint))
      ? reply.hint
      : [],
  );
  const examine = `Examine the host with ${commandText('doctor host')}`;
  return [...new Set(hints), examine, `If its data is lost: ${helpText('member replace')}`].join('. ');
}

/** Prefers the reason that the member's endpoint gave for not answering. */
function describeProblem(
  { addresses, clientUrls = addresses, problem }: LiveMember,
  replies: readonly EndpointReply[],
): string {
  const silent = replies.find((reply) => reply.list === null && isAmong(clientUrls, reply.endpoint));
  return silent?.list === null ? `${silent.endpoint} ${silent.problem}` : (problem ?? 'not healthy');
}

/** Reports endpoints that do not answer and belong to no known member, such as a mistyped or outdated address. */
export function endpointCheck(list: MemberList, replies: readonly EndpointReply[]): DoctorCheck[] {
  const name = 'endpoints';
  const { members } = list;
  if (replies.every((reply) => reply.list !== null) && list.unreadEndpoints !== undefined)
    return unreadChecks(list).map((check) => ({ ...check, fix: UNREAD_FIX }));
  if (replies.length === 0) return [];
  const silent = replies.flatMap((reply) => (reply.list === null ? [reply] : []));
  const unknown = silent.filter(({ endpoint }) => !members.some((member) => isEndpointOf(member, endpoint)));
  const answering = replies.length - silent.length;
  const [first] = unknown;
  // An etcd learner cannot be asked alone, but it was still read together with the others.
  const mark = list.unreadEndpoints === undefined ? {} : { isUnread: true as const };
  const count = `${answering} of ${replies.length} answer`;
  if (first === undefined)
    return [silent.length === 0 ? good(name, count) : { name, ok: null, detail: count, ...mark }];
  const detail = unknown.map(({ endpoint, problem }) => `${endpoint} ${problem}`).join('; ');
  const fix = `${first.hint === '' ? 'Check the address' : first.hint}. If it belonged to a former member, leave it out`;
  return [{ ...warning(name, detail, fix), ...mark }];
}

/** Where members do not list their client addresses, an endpoint on the machine of one that is down is taken for its own. */
function isEndpointOf({ addresses, clientUrls, healthy }: LiveMember, endpoint: string): boolean {
  const host = parseHost(endpoint);
  const isOnItsMachine = !isLoopback(host) && addresses.some((address) => parseHost(address) === host);
  return isAmong(clientUrls ?? addresses, endpoint) || (clientUrls === undefined && !healthy && isOnItsMachine);
}

/** Ignores the scheme, so that `10.0.0.11:2379` matches `https://10.0.0.11:2379`. */
export function isAmong(urls: readonly string[], endpoint: string): boolean {
  const plain = (text: string): string => text.toLowerCase().replace(/^https?:\/\/|\/$/g, '');
  return urls.some((url) => plain(url) === plain(endpoint));
}

/** The oldest comes first. */
export function listVersions({ members }: MemberList): string[] {
  return [...new Set(members.flatMap(({ version }) => version ?? []))].toSorted(compareVersions);
}

/** Why `upgrade run` would refuse to bring the oldest member to the version of the newest. */
export function findUpgradeObstacle(list: MemberList, { upgrade }: Product): Obstacle | undefined {
  const [from, ...newer] = listVersions(list);
  const to = newer.at(-1);
  return from === undefined || to === undefined ? undefined : upgrade?.checkVersionChange({ from, to }, null)[0];
}

function versionCheck(list: MemberList, product: Product): DoctorCheck {
  const name = 'version';
  const versions = listVersions(list);
  const obstacle = findUpgradeObstacle(list, product);
  if (obstacle !== undefined) return wrong(name, `mixed: ${versions.join(', ')}; ${obstacle.message}`, obstacle.hint);
  const rest = commandText('upgrade run', [], { to: versions.at(-1) });
  if (versions.length > 1)
    return wrong(name, `mixed: ${versions.join(', ')}`, `Finish the upgrade, with its plan or with ${rest}`);
  return versions[0] === undefined ? notKnown(name, 'no member reports its version') : good(name, versions[0]);
}

/** For example, a member without `auth` or `mayCall` accepts requests that the others refuse. */
function settingsCheck({ unequalSettings }: MemberList): DoctorCheck[] {
  return unequalSettings === undefined ? [] : [warning('settings', unequalSettings.join('. '), UNEQUAL_SETTINGS_FIX)];
}

/** A member whose address is localhost cannot be reached from other hosts. */
export function addressCheck(list: MemberList, { membership }: Product): DoctorCheck {
  const name = 'addresses';
  const local = list.members.filter(({ addresses }) => addresses.some((address) => isLoopback(parseHost(address))));
  const [first] = local;
  if (first === undefined) return good(name, 'none is a loopback address');
  if (local.length === list.members.length) return good(name, 'all on this host');
  const names = local.map(({ id }) => nameOf(list, id)).join(', ');
  return wrong(
    name,
    `the others know ${names} by a loopback address`,
    membership.addressAdvice?.({ name: nameOf(list, first.id), isAlone: false }) ??
      `Give it an address that they can reach: ${helpText('member update')}`,
  );
}

export function stateCheck(
  list: MemberList,
  hashes: readonly StateHash[] | InspectorError | null,
  privilegedUser: string | null,
): DoctorCheck[] {
  const name = 'state';
  // Hashes are taken at the lowest revision, so they would not show what differs above it.
  if (list.unequalStates !== undefined) {
    const fix =
      'Save a snapshot of each member, keep the one whose data is right, and replace those that differ from it';
    return [wrong(name, list.unequalStates, `${fix}: ${helpText('member replace')}`)];
  }
  if (hashes instanceof InspectorError)
    return list.members.length < 2 ? [] : [withoutHashes(name, hashes, privilegedUser)];
  if (hashes === null || hashes.length < 2) return [];
  const { verdict, detail } = compareStates(list, hashes);
  if (verdict !== 'apart') return [verdict === 'equal' ? good(name, detail) : notKnown(name, detail)];
  const odd = oddMember(list, hashes);
  const fix =
    odd === undefined
      ? 'No majority agrees. Save a snapshot of each member, keep the one whose data is right, and replace the others'
      : `Replace ${nameOf(list, odd)}, which differs from the others`;
  return [wrong(name, detail, `${fix}: ${helpText('member replace')}`)];
}

/** A user with limited rights is not expected to compare states, so the check is not required for that user. */
function withoutHashes(name: string, error: InspectorError, privilegedUser: string | null): DoctorCheck {
  if (!isDenied(error)) return unread(name, error.message);
  return notKnown(name, privilegedUser === null ? error.message : `${error.message}. This needs ${privilegedUser}`);
}
