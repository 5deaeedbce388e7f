import type { ClusterKind } from '../../../live/cluster.ts';
import { type LiveMember, type MemberList } from '../../../live/member-list.ts';
import { UNREAD_FIX, unreadChecks } from '../../../live/unread-endpoints.ts';
import { hear } from '../../../live/others/hear.ts';
import { type DoctorCheck, good, notKnown, stateOf, warning } from '../check.ts';
import { answersReads, type ClusterAccess } from '../cluster/examine.ts';
import { isAmong } from '../cluster/standing.ts';
import { type CertificateFiles, checkCertificate } from '../host/certificates.ts';
import { type Listener, listenersOn } from '../host/listeners.ts';
import { overlaps } from '../host/ports.ts';
import { addressFacts, type AddressFacts, dial, judgeAddress, judgePort } from './address.ts';
import { asPeerAddress, judgeMembership, nextName } from './membership.ts';
import { judgeOldLife, oldLifeIn } from './old-life.ts';
import { judgeVersion, versionOfProgram } from './software.ts';

/** What `doctor join` answers. */
export interface JoinReport {
  readonly state: 'ready' | 'not-ready' | 'unverified';
  readonly kind: ClusterKind;
  readonly clusterId: string;
  /** As it would be added. */
  readonly name: string;
  readonly address: string;
  /** Whether the address is one of this host. */
  readonly isHere: boolean;
  readonly checks: readonly DoctorCheck[];
}

/** The new member, as far as the operator says. */
export interface JoinRequest {
  readonly address: string;
  readonly name: string | null;
  readonly dataDir: string | null;
  /** Its server program, to ask for its version. */
  readonly program: string | null;
  readonly certificate: Omit<CertificateFiles, 'name'> | null;
  readonly timeoutMs: number;
}

const STATES = { well: 'ready', ill: 'not-ready', unverified: 'unverified' } as const;
const LOOK_MS = 2000;
/** Times of day come in whole seconds. */
const APART_MS = 2000;

/**
 * Examines whether a new member can join, before it is started. Connects to the endpoints that the operator named and
 * to the address of the new member, and to nothing else.
 * @throws {UnreachableError} When no endpoint answers.
 */
export async function examineJoin(access: ClusterAccess, request: JoinRequest): Promise<JoinReport> {
  const { timeoutMs } = request;
  const limit = Math.min(timeoutMs, LOOK_MS);
  const cluster = await access.only(access.endpoints);
  try {
    const { kind } = cluster;
    const list = await cluster.memberList({ timeoutMs });
    const address = asPeerAddress(kind, request.address, list);
    const facts = await addressFacts(address, limit);
    const { host, isHere } = facts;
    const name = request.name ?? nextName(list, host);
    const canDial = facts.resolved.length > 0 && !isHere;
    const [majorityAnswers, dialled, version, aheadMs] = await Promise.all([
      list.leader === null ? null : answersReads(cluster, timeoutMs),
      canDial ? dial(facts, limit) : null,
      isHere || request.program !== null ? versionOfProgram(kind, request.program ?? undefined) : null,
      aheadOf(access, limit),
    ]);
    const down = list.members.filter((member) => !member.healthy && wasAsked(member, access.endpoints));
    const life = request.dataDir === null ? null : oldLifeIn(request.dataDir);
    const membership = judgeMembership(kind, list, { name, address }, { majorityAnswers, down });
    const isUp = list.members.some((member) => member.healthy && member.addresses.includes(address));
    // Where it is a member already and runs, port and data are its own.
    const own = [
      ...(facts.resolved.length === 0 ? [] : [judgePort(facts, isHere ? listenersAt(facts) : dialled)]),
      // Members of the embedded engine are this very tool.
      ...(kind === 'native' ? [] : [judgeVersion(kind, version, list)]),
      judgeOldLife(request.dataDir, life, list),
      ...checkOwnCertificate(request.certificate, kind === 'native' ? [] : [host], isSecure(list, address)),
      ...(isHere ? [judgeClock(aheadMs)] : []),
    ];
    const checks = [
      judgeAddress(facts, list),
      ...membership,
      ...unreadChecks(list).map((check) => ({ ...check, fix: UNREAD_FIX })),
      ...(isUp ? [] : own),
    ];
    const state = STATES[stateOf(checks)];
    return { state, kind, clusterId: list.clusterId, name, address, isHere, checks };
  } finally {
    await cluster.close();
  }
}

function listenersAt({ resolved, port }: AddressFacts): Listener[] | null {
  const listeners = listenersOn(new Set([port]));
  return listeners?.filter(({ address }) => resolved.some((own) => overlaps(address, own))) ?? null;
}

/** The others were not asked, since their addresses were not named. */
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
  if (files !== null) return [checkCertificate({ name, ...files }, { hosts, uid: null, nowMs: Date.now() })];
  return isNeeded ? [notKnown(name, 'name that of the new member with --peer-cert and --peer-key')] : [];
}

/** How far the clock of the first endpoint that tells the time is ahead of this host's; null: none does. */
async function aheadOf({ endpoints, tls }: ClusterAccess, timeoutMs: number): Promise<number | null> {
  const times = endpoints
    .filter((endpoint) => !endpoint.startsWith('unix:'))
    .map(async (endpoint) => {
      const url = endpoint.includes('://') ? endpoint : `http${tls === null ? '' : 's'}://${endpoint}`;
      const askedAt = Date.now();
      const heard = await hear(`${url.replace(/\/$/, '')}/version`, { tls, signal: AbortSignal.timeout(timeoutMs) });
      const there = heard.kind === 'answer' ? Date.parse(heard.headers.date ?? '') : Number.NaN;
      // The header has whole seconds, cut off.
      return Number.isNaN(there) ? null : there + 500 - (askedAt + Date.now()) / 2;
    });
  return (await Promise.all(times)).find((ahead) => ahead !== null) ?? null;
}

function judgeClock(aheadMs: number | null): DoctorCheck {
  const name = 'clock';
  if (aheadMs === null) return notKnown(name, 'the endpoints do not tell the time');
  const seconds = Math.round(Math.abs(aheadMs) / 1000);
  return Math.abs(aheadMs) <= APART_MS
    ? good(name, 'less than 2 s from that of the cluster')
    : warning(
        name,
        `${seconds} s ${aheadMs > 0 ? 'behind' : 'ahead of'} that of the cluster`,
        'Synchronise it: timedatectl set-ntp true, or start chronyd',
      );
}
