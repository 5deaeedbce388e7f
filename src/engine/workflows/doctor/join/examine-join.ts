import net from 'node:net';
import os from 'node:os';
import type { ClusterKind } from '../../../live/cluster.ts';
import { type LiveMember, type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import { UNREAD_FIX, unreadChecks } from '../../../live/unread-endpoints.ts';
import { productNamed, loadReaders } from '../../../products/index.ts';
import {
  type DoctorCheck,
  good,
  notKnown,
  overallState,
  warning,
  wrong,
  shellFix,
  unread,
} from '../../../model/doctor-check.ts';
import { answersReads, type ClusterAccess } from '../cluster/examine.ts';
import { fetchPage } from '../cluster/probes.ts';
import { measureRoundTrips, newMemberRoundTrip } from '../cluster/round-trip.ts';
import { isAmong } from '../cluster/checks.ts';
import { readSockets } from '../../../sites/examine/kernel.ts';
import { type Listener, readListeners } from '../../../sites/examine/listeners.ts';
import { LOCAL_HOST } from '../../../sites/servers/local-server.ts';
import { type CertificateFiles, checkCertificate } from '../host/certificates.ts';
import { overlaps } from '../host/ports.ts';
import { RefusedError, InspectorError, PermissionError } from '../../../errors.ts';
import { planMembership } from '../../../operations/members/plan.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { compareVersions, majorMinor } from '../../../model/version.ts';
import { checkVersionChange } from '../../upgrade/version-rules.ts';
import { showList } from '../../../model/measure-words.ts';
import { command, commandText, helpText } from '../../../model/command.ts';
import { stoppableLookup } from '../../../live/lookup.ts';
import { isLoopback } from '../cluster/host-commands.ts';
import { run } from '../../../system/process.ts';
import { listDirectory } from '../../../system/file-source.ts';
import { readPermitted } from '../../../system/permission.ts';
import { setAsideCommand } from '../../../model/old-members.ts';
import type { MembershipRules } from '../../../live/membership-rules.ts';
import { hasNeverJoined } from '../../../model/member-report.ts';
import { type PortState, probePort } from '../../../live/probes.ts';
import { joinAddress, parseHost } from '../../../system/route.ts';

/** The address of a new member, as this host resolves it. */
export interface AddressFacts {
  readonly host: string;
  readonly port: number;
  /** The IP addresses of the host; empty if its name does not resolve. */
  readonly resolved: readonly string[];
  /** Whether one of these is an address of this host. */
  readonly isHere: boolean;
}

export async function addressFacts(address: string, timeoutMs: number): Promise<AddressFacts> {
  const host = parseHost(address);
  const resolved = net.isIP(host) === 0 ? await resolve(host, timeoutMs) : [host];
  const own = Object.values(os.networkInterfaces()).flatMap((list) => (list ?? []).map((known) => known.address));
  return {
    host,
    port: Number(/:(\d+)\/?$/.exec(address)?.[1] ?? 0),
    resolved,
    isHere: resolved.some((known) => own.includes(known) || isLoopback(known)),
  };
}

function resolve(host: string, timeoutMs: number): Promise<string[]> {
  return new Promise((settle) => {
    stoppableLookup(AbortSignal.timeout(timeoutMs))(host, { all: true }, (error, found) =>
      settle(error !== null || typeof found === 'string' ? [] : found.map(({ address }) => address)),
    );
  });
}

/** Checks whether the other members can reach a member at this address. */
export function judgeAddress(
  { host, resolved }: AddressFacts,
  { members }: Pick<MemberList, 'members'>,
  advise: MembershipRules['addressAdvice'] = null,
): DoctorCheck {
  const name = 'address';
  if (resolved.length === 0)
    return wrong(
      name,
      `${host} does not resolve on this host`,
      'Check its spelling, and the DNS or /etc/hosts of every member',
    );
  if (resolved.some((known) => known === '0.0.0.0' || known === '::'))
    return wrong(
      name,
      `${host} is a wildcard address, which other members cannot connect to`,
      'Give the address that the other members connect to',
    );
  const areLocal = members.every(({ addresses }) => addresses.every((known) => isLoopback(parseHost(known))));
  const shown = resolved.includes(host) ? host : `${host} is ${resolved.join(', ')}`;
  if (resolved.some(isLoopback) && !areLocal)
    return wrong(
      name,
      `${shown}: the other members would connect to themselves`,
      resolved.includes(host)
        ? 'Give an address that the other members reach'
        : `Take ${host} out of the 127.0.0.1 lines of /etc/hosts`,
    );
  if (areLocal && !resolved.some(isLoopback))
    return warning(
      name,
      `${shown}, but the other members have loopback addresses, which it cannot reach`,
      advise?.({ name: members[0]?.name ?? '', isAlone: members.length === 1 }) ??
        `Give them their real addresses first: ${helpText('member update')}`,
    );
  return good(name, areLocal ? `${shown}, this host like the others` : shown);
}

/** Connects once without sending anything. */
export function dial({ resolved, port }: AddressFacts, timeoutMs: number): Promise<PortState> {
  return probePort(joinAddress(resolved[0] ?? '', port), AbortSignal.timeout(Math.ceil(timeoutMs)));
}

/**
 * Checks whether the port is free for the new member.
 * @param seen The listeners on the port if the address is on this host (null if the system does not list them), and
 * otherwise the result of connecting to it.
 */
export function judgePort({ host, port }: AddressFacts, seen: readonly Listener[] | PortState | null): DoctorCheck {
  const name = 'port';
  const stop = 'Stop what listens there, or give the new member another port';
  if (seen === null) return notKnown(name, 'this system does not list its listening sockets');
  if (seen === 'open') return wrong(name, `something answers at ${host}:${port} already`, stop);
  if (seen === 'closed') return good(name, `${host} is reached, and nothing listens on ${port} yet`);
  if (seen === 'silent')
    return warning(
      name,
      `${host}:${port} cannot be reached from here`,
      'Check that the host is up and that no firewall blocks the port. The other members must reach it too',
    );
  const [first] = seen;
  return first === undefined
    ? good(name, `${port} is free on this host`)
    : wrong(
        name,
        `${port} is taken by ${first.command ?? 'another process'}${first.pid === null ? '' : ` (pid ${first.pid})`}`,
        stop,
      );
}

/** The contents of the directory that a new member should start with. */
export interface ExistingData {
  readonly hasNeverJoined?: true;
  readonly names: readonly string[];
  /** Null if there is no Raft data. */
  readonly member: {
    readonly id: string | null;
    readonly name: string | null;
    readonly clusterId: string | null;
  } | null;
}

/** Returns null if this user may not read the directory. */
export async function readExistingData(directory: string): Promise<ExistingData | null> {
  const { detectReader } = await loadReaders();
  try {
    const names = readPermitted(() => listDirectory(directory));
    const reader = names.length === 0 ? null : detectReader(directory);
    if (reader === null) return { names, member: null };
    const { report } = readPermitted(() => reader.read(directory, { depth: 'log' }));
    const { memberId, clusterId, name } = report;
    if (
      clusterId === null &&
      hasNeverJoined(report) &&
      hasNeverJoined(reader.read(directory, { depth: 'full' }).report)
    )
      return { names, member: null, hasNeverJoined: true };
    return { names, member: { id: memberId, name, clusterId } };
  } catch (error) {
    if (error instanceof PermissionError) return null;
    if (error instanceof InspectorError) return { names: ['damaged data'], member: null };
    throw error;
  }
}

/** A new member must start with an empty directory, or it would take the old data for its own. */
export function judgeExistingData(
  directory: string | null,
  contents: ExistingData | null,
  list: MemberList,
): DoctorCheck {
  const name = 'data';
  if (directory === null) return notKnown(name, 'name the data directory of the new member with --data');
  if (contents === null) return unread(name, 'this user may not read it; run this command as root');
  if (contents.names.length === 0) return good(name, 'empty or absent, as it has to be');
  if (contents.hasNeverJoined === true) return good(name, 'only the files of a server that has never joined a cluster');
  const place = directory.replace(/\/+$/, '');
  const away = shellFix(setAsideCommand(shellQuote(place), 'old'));
  const { member } = contents;
  if (member === null) return wrong(name, `not empty: ${contents.names.slice(0, 3).join(', ')}`, away);
  const called = member.name ?? member.id ?? 'a member';
  if (member.clusterId !== null && member.clusterId !== list.clusterId)
    return wrong(name, `data of ${called}, of another cluster (${member.clusterId})`, away);
  return list.members.some(({ id }) => id === member.id)
    ? wrong(
        name,
        `data of ${called}, which is still a member and only needs to be started`,
        `Start it with this data. To start from an empty directory instead: ${helpText('member replace')}`,
      )
    : wrong(name, `old data of ${called}, which was removed, so its server would exit at once`, away);
}

const ASK_MS = 5000;
const MAX_BYTES = 64 * 1024;

/** Asks a server binary for its version, by default the product's binary on PATH. Returns null if that fails. */
async function readBinaryVersion(kind: ClusterKind, binary: string = kind): Promise<string | null> {
  const query = productNamed(kind).health.versionQuery;
  if (query === null) return null;
  const { stdout } = await run(binary, [query.argument], { timeoutMs: ASK_MS, maxBytes: MAX_BYTES });
  return query.pattern.exec(stdout)?.[1] ?? null;
}

/** Checks whether a server of this version can join. */
export function judgeVersion(kind: ClusterKind, version: string | null, { members }: MemberList): DoctorCheck {
  const name = 'version';
  const [oldest] = members.flatMap((member) => member.version ?? []).toSorted(compareVersions);
  if (version === null) return notKnown(name, 'name the server binary of the new member with --binary');
  if (oldest === undefined) return notKnown(name, 'the members do not report their versions');
  const take = `Install ${oldest}, the version that the cluster runs`;
  if (majorMinor(version) === majorMinor(oldest)) return good(name, `${version}; the cluster runs ${oldest}`);
  const detail = `${version}, and the cluster runs ${oldest}`;
  const { title, health } = productNamed(kind);
  if (compareVersions(version, oldest) < 0)
    return health.joinsNewerCluster
      ? warning(name, `${detail}: it may not read what newer servers wrote`, take)
      : wrong(name, `${detail}: ${title} does not join a newer cluster`, take);
  const [obstacle] = checkVersionChange(kind, oldest, version);
  return obstacle === undefined
    ? warning(name, `${detail}: versions should differ only during an upgrade`, take)
    : wrong(name, obstacle.message, take);
}

/** The new member as it would be added. */
export interface Newcomer {
  readonly name: string;
  readonly address: string;
}

/** Writes an address in the product's form. A peer URL without a scheme gets the scheme that the other members use. */
export function asPeerAddress(kind: ClusterKind, address: string, { members }: Pick<MemberList, 'members'>): string {
  const plain = address.replace(/^https?:\/\//i, '').replace(/\/$/, '');
  if (!productNamed(kind).membership.hasPeerUrls) return plain;
  const isSecure = members.some(({ addresses }) => addresses.some((known) => known.startsWith('https:')));
  return /^https?:\/\//i.test(address) ? address.replace(/\/$/, '') : `http${isSecure ? 's' : ''}://${plain}`;
}

/** Returns the next name in a series, such as `n4` after `n1 n2 n3`, or else a name derived from the host. */
export function nextName({ members, removedIds }: MemberList, host: string): string {
  const taken = new Set([...members.flatMap(({ id, name }) => [id, name]), ...removedIds]);
  const numbered = members.flatMap(({ name }) => {
    const [, stem, number] = /^(.*?)(\d+)$/.exec(name) ?? [];
    return stem === undefined ? [] : [{ stem, number: Number(number) }];
  });
  const stem = numbered[0]?.stem;
  const isSeries =
    members.length > 0 && numbered.length === members.length && numbered.every((one) => one.stem === stem);
  const fromHost = /^[A-Za-z][A-Za-z0-9-]*/.exec(host)?.[0] ?? 'new';
  let number = isSeries ? Math.max(...numbered.map((one) => one.number)) + 1 : 2;
  let name = isSeries ? `${stem}${number}` : fromHost;
  for (; taken.has(name); number += 1) name = `${isSeries ? stem : `${fromHost}-`}${number}`;
  return name;
}

/**
 * @param majorityAnswers Null if a read was not permitted.
 * @param down The members that were asked and did not answer.
 */
export function judgeMembership(
  kind: ClusterKind,
  list: MemberList,
  newcomer: Newcomer,
  { majorityAnswers, down }: { majorityAnswers: boolean | null; down: readonly LiveMember[] },
): DoctorCheck[] {
  // The member that is being replaced is expected to be down.
  const others = down.filter(({ addresses }) => !addresses.includes(newcomer.address));
  const cluster = judgeCluster(kind, list, majorityAnswers, others);
  return list.leader === null ? [cluster] : [cluster, ...judgeRoom(kind, list, newcomer)];
}

function judgeCluster(
  kind: ClusterKind,
  list: MemberList,
  majorityAnswers: boolean | null,
  down: readonly LiveMember[],
): DoctorCheck {
  const name = 'cluster';
  const settle = `Fix that first: ${commandText('doctor')}`;
  if (list.leader === null) return wrong(name, 'there is no leader, so no member can be added', settle);
  const leads = `${nameOf(list, list.leader)} leads`;
  if (majorityAnswers === false) return wrong(name, `${leads}, and a majority does not answer`, settle);
  const names = showList(down.map(({ id }) => nameOf(list, id)));
  if (down.length > 0)
    return !productNamed(kind).health.addsMemberWhileOneIsDown
      ? wrong(name, `${names} ${down.length === 1 ? 'is' : 'are'} down: most releases then refuse a new member`, settle)
      : warning(name, `${leads}, and ${names} ${down.length === 1 ? 'is' : 'are'} down`, settle);
  return majorityAnswers === null
    ? notKnown(name, `${leads}; whether a majority answers could not be tried`)
    : good(name, `${leads}, and a majority answers`);
}

function judgeRoom(kind: ClusterKind, list: MemberList, { name, address }: Newcomer): DoctorCheck[] {
  const { membership } = productNamed(kind);
  const present = list.members.find(({ addresses }) => addresses.includes(address));
  const free = good('name', `${name} is free`);
  if (present?.hasStarted === false)
    return [good('membership', 'added already, and not started yet: member add prints its settings'), free];
  if (present?.healthy === false) {
    const old = nameOf(list, present.id);
    return [
      wrong(
        'membership',
        `${old} is still a member at ${address}, and is down. If its data is lost, it has to be replaced`,
        command('member replace', [old, name, address]),
      ),
    ];
  }
  try {
    // Only the names and addresses that are taken matter here, so every member is treated as healthy.
    const members = list.members.map((member) => ({ ...member, healthy: true }));
    if (!membership.joinsByItself) planMembership({ kind: 'add', id: name, name, address }, { ...list, members }, kind);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    const isName = error.rule === 'name-in-use' || error.rule === 'id-reused';
    return [wrong(isName ? 'name' : 'membership', error.reason, error.hint)];
  }
  if (present !== undefined)
    return [
      wrong(
        'membership',
        `${nameOf(list, present.id)} is a member at ${address} already`,
        'It runs already. For another member, name another address',
      ),
    ];
  return [judgeLearners(kind, list, { name, address }) ?? judgeMargin(list), free];
}

/** Returns null if the new member can join as a learner. */
function judgeLearners(kind: ClusterKind, list: MemberList, { name, address }: Newcomer): DoctorCheck | null {
  const { title, health } = productNamed(kind);
  if (health.singleLearner === null) return null;
  const oldest = list.members.flatMap(({ version }) => version ?? []).toSorted(compareVersions)[0];
  if (oldest !== undefined && compareVersions(oldest, health.singleLearner.since) < 0) {
    const detail = `${title} ${oldest} has no learners: the new member counts for the majority at once`;
    return warning('membership', detail, shellFix(health.singleLearner.addVoterCommand(name, address)));
  }
  const learner = list.members.find(({ role }) => role === 'learner');
  if (learner === undefined) return null;
  const detail = `${nameOf(list, learner.id)} is still a learner, and ${title} allows only one at a time`;
  return wrong('membership', detail, command('member promote', [nameOf(list, learner.id)]));
}

/** An even number of voters needs a larger majority, but does not survive more failures. */
function judgeMargin({ members }: MemberList): DoctorCheck {
  const { voters } = toleranceOf(members);
  const after = voters + 1;
  const survives = Math.ceil(after / 2) - 1;
  const detail = `with it ${after} voters, of which ${survives === 0 ? 'none' : survives} may fail`;
  return after % 2 === 0 && voters > 1
    ? warning(
        'membership',
        `${detail}: no more than now`,
        `Add one more member as well, or replace an existing one: ${helpText('member replace')}`,
      )
    : good('membership', detail);
}

/** The result of `doctor join`. */
export interface JoinReport {
  readonly state: 'ready' | 'not-ready' | 'unverified';
  readonly kind: ClusterKind;
  readonly clusterId: string;
  /** The name and address with which the member would be added. */
  readonly name: string;
  readonly address: string;
  /** Whether the address is one of this host. */
  readonly isHere: boolean;
  readonly checks: readonly DoctorCheck[];
}

/** The new member, as the operator describes it. */
export interface JoinRequest {
  readonly address: string;
  readonly name: string | null;
  readonly dataDir: string | null;
  /** The new member's server binary, which is run to read its version. */
  readonly program: string | null;
  readonly certificate: Omit<CertificateFiles, 'name'> | null;
  readonly timeoutMs: number;
}

const STATES = { well: 'ready', ill: 'not-ready', unverified: 'unverified' } as const;
const PROBE_MS = 2000;
/** The Date header has a resolution of one second. */
const APART_MS = 2000;

/**
 * Checks whether a new member can join, before it is started. It connects only to the endpoints that the operator named
 * and to the address of the new member.
 * @throws {UnreachableError} When no endpoint answers.
 */
export async function examineJoin(access: ClusterAccess, request: JoinRequest): Promise<JoinReport> {
  const { timeoutMs } = request;
  const limit = Math.min(timeoutMs, PROBE_MS);
  const cluster = await access.only(access.endpoints);
  try {
    const { kind } = cluster;
    const { health } = productNamed(kind);
    const list = await cluster.memberList({ timeoutMs });
    const address = asPeerAddress(kind, request.address, list);
    const facts = await addressFacts(address, limit);
    const { host, isHere } = facts;
    const former = list.members.find((member) => member.hasStarted !== false && member.addresses.includes(address));
    const name = request.name ?? keptName(kind, former) ?? nextName(list, host);
    const canDial = facts.resolved.length > 0 && !isHere;
    const [majorityAnswers, dialled, version, aheadMs] = await Promise.all([
      list.leader === null ? null : answersReads(cluster, timeoutMs),
      canDial ? dial(facts, limit) : null,
      isHere || request.program !== null ? readBinaryVersion(kind, request.program ?? undefined) : null,
      readClockOffset(access, limit),
    ]);
    const down = list.members.filter((member) => !member.healthy && wasAsked(member, access.endpoints));
    const contents = request.dataDir === null ? null : await readExistingData(request.dataDir);
    const membership = judgeMembership(kind, list, { name, address }, { majorityAnswers, down });
    const isUp = list.members.some((member) => member.healthy && member.addresses.includes(address));
    // These checks do not apply to a member that is already running, since the port and the data are then its own.
    const own = [
      ...(facts.resolved.length === 0 ? [] : [judgePort(facts, isHere ? await listenersAt(facts) : dialled)]),
      ...(health.versionQuery === null ? [] : [judgeVersion(kind, version, list)]),
      judgeExistingData(request.dataDir, contents, list),
      ...checkOwnCertificate(request.certificate, health.certificateNamesHost ? [host] : [], isSecure(list, address)),
      ...(isHere ? await checkThisHost(access, aheadMs, limit) : []),
    ];
    // A member that still has its data must be started, and not replaced.
    const hasOwnData = !isUp && former !== undefined && contents?.member?.id === former.id;
    const checks = [
      judgeAddress(facts, list, productNamed(kind).membership.addressAdvice),
      ...membership.filter((check) => !hasOwnData || check.name !== 'membership'),
      ...unreadChecks(list).map((check) => ({ ...check, fix: UNREAD_FIX })),
      ...(isUp ? [] : own),
    ];
    const state = STATES[overallState(checks)];
    return { state, kind, clusterId: list.clusterId, name, address, isHere, checks };
  } finally {
    await cluster.close();
  }
}

/** A host that was reinstalled keeps its name, unless that is the id, which is never used twice. */
function keptName(kind: ClusterKind, former: LiveMember | undefined): string | undefined {
  return productNamed(kind).membership.assignsIds ? former?.name : undefined;
}

/** The checks that can be made only on the host of the new member. */
async function checkThisHost(access: ClusterAccess, aheadMs: number | null, timeoutMs: number): Promise<DoctorCheck[]> {
  const clock = judgeClock(aheadMs);
  if (access.route !== undefined) return [clock];
  return [clock, newMemberRoundTrip(await measureRoundTrips(access.endpoints, timeoutMs))];
}

async function listenersAt({ resolved, port }: AddressFacts): Promise<Listener[] | null> {
  const listeners = await readListeners(LOCAL_HOST, await readSockets(LOCAL_HOST), new Set([port]), null);
  return listeners?.filter(({ address }) => resolved.some((own) => overlaps(address, own))) ?? null;
}

/** Only the members whose addresses the operator named were asked. */
function wasAsked({ addresses, clientUrls = addresses }: LiveMember, endpoints: readonly string[]): boolean {
  return endpoints.some((endpoint) => isAmong(clientUrls, endpoint));
}

function isSecure({ members }: MemberList, address: string): boolean {
  return (
    address.startsWith('https:') || members.some(({ addresses }) => addresses.some((url) => url.startsWith('https:')))
  );
}

function checkOwnCertificate(
  files: JoinRequest['certificate'],
  hosts: readonly string[],
  isNeeded: boolean,
): DoctorCheck[] {
  const name = 'certificate';
  if (files !== null) return [checkCertificate({ name, ...files, names: hosts }, { uid: null, nowMs: Date.now() })];
  return isNeeded ? [notKnown(name, 'name the certificate of the new member with --peer-cert and --peer-key')] : [];
}

/** Returns how far the cluster's clock is ahead of this host's, from the first endpoint that reports the time. */
async function readClockOffset({ endpoints, tls, route }: ClusterAccess, timeoutMs: number): Promise<number | null> {
  const times = endpoints
    .filter((endpoint) => !endpoint.startsWith('unix:'))
    .map(async (endpoint) => {
      const url = endpoint.includes('://') ? endpoint : `http${tls === null ? '' : 's'}://${endpoint}`;
      return (await fetchPage(url, '/version', tls, timeoutMs, route))?.aheadMs ?? null;
    });
  return (await Promise.all(times)).find((ahead) => ahead !== null) ?? null;
}

function judgeClock(aheadMs: number | null): DoctorCheck {
  const name = 'clock';
  if (aheadMs === null) return notKnown(name, 'the endpoints do not report the time');
  const seconds = Math.round(Math.abs(aheadMs) / 1000);
  return Math.abs(aheadMs) <= APART_MS
    ? good(name, 'within 2 s of the cluster')
    : warning(
        name,
        `${seconds} s ${aheadMs > 0 ? 'behind' : 'ahead of'} the cluster`,
        'Synchronise it: timedatectl set-ntp true, or start chronyd',
      );
}
