import type { ClusterKind } from '../../../live/cluster.ts';
import { type LiveMember, type MemberList } from '../../../live/member-list.ts';
import { UNREAD_FIX, unreadChecks } from '../../../live/unread-endpoints.ts';
import { productNamed } from '../../../products/index.ts';
import { type DoctorCheck, good, notKnown, overallState, warning } from '../check.ts';
import { answersReads, type ClusterAccess } from '../cluster/examine.ts';
import { fetchPage } from '../cluster/probes.ts';
import { isAmong } from '../cluster/checks.ts';
import { type CertificateFiles, checkCertificate } from '../host/certificates.ts';
import { type Listener, listenersOn, overlaps } from '../host/ports.ts';
import {
  addressFacts,
  type AddressFacts,
  dial,
  judgeAddress,
  judgePort,
  asPeerAddress,
  judgeMembership,
  nextName,
  judgeExistingData,
  readExistingData,
  judgeVersion,
  readBinaryVersion,
} from './checks.ts';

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
  /** Its server binary, which is asked for its version. */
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
    const name = request.name ?? nextName(list, host);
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
      ...(facts.resolved.length === 0 ? [] : [judgePort(facts, isHere ? listenersAt(facts) : dialled)]),
      ...(health.versionQuery === null ? [] : [judgeVersion(kind, version, list)]),
      judgeExistingData(request.dataDir, contents, list),
      ...checkOwnCertificate(request.certificate, health.certificateNamesHost ? [host] : [], isSecure(list, address)),
      ...(isHere ? [judgeClock(aheadMs)] : []),
    ];
    const checks = [
      judgeAddress(facts, list),
      ...membership,
      ...unreadChecks(list).map((check) => ({ ...check, fix: UNREAD_FIX })),
      ...(isUp ? [] : own),
    ];
    const state = STATES[overallState(checks)];
    return { state, kind, clusterId: list.clusterId, name, address, isHere, checks };
  } finally {
    await cluster.close();
  }
}

function listenersAt({ resolved, port }: AddressFacts): Listener[] | null {
  const listeners = listenersOn(new Set([port]));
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
  if (files !== null) return [checkCertificate({ name, ...files }, { hosts, uid: null, nowMs: Date.now() })];
  return isNeeded ? [notKnown(name, 'name the certificate of the new member with --peer-cert and --peer-key')] : [];
}

/** Returns how far the cluster's clock is ahead of this host's, from the first endpoint that reports the time. */
async function readClockOffset({ endpoints, tls }: ClusterAccess, timeoutMs: number): Promise<number | null> {
  const times = endpoints
    .filter((endpoint) => !endpoint.startsWith('unix:'))
    .map(async (endpoint) => {
      const url = endpoint.includes('://') ? endpoint : `http${tls === null ? '' : 's'}://${endpoint}`;
      return (await fetchPage(url, '/version', tls, timeoutMs))?.aheadMs ?? null;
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
