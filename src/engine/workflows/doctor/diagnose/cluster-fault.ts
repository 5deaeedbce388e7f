// Names the fault that the answers of the servers show, when no host shows a more exact one.
import { type InspectorError, RefusedError } from '../../../errors.ts';
import { adviseOnSeal } from '../../../live/seal-advice.ts';
import * as causes from '../../../model/causes.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import type { Cause } from '../../../model/troubles.ts';
import type { Examination } from '../cluster/examine.ts';
import type { EndpointRow } from '../../../cluster/endpoints.ts';
import { CAUSE_OF_STATE } from '../host/server-checks.ts';
import { ROOM_CHECK } from '../cluster/room.ts';
import type { Fault } from './facts.ts';
import type { CertificateFlaw } from '../../../model/calls.ts';

/** A check comes before those that fail as its consequence. */
const CAUSE_OF_CHECK: Readonly<Record<string, Cause>> = {
  state: causes.DIVERGED,
  addresses: causes.ADDRESS_CHANGED,
  certificates: causes.CERTIFICATE_EXPIRED,
  'peer-certificates': causes.CERTIFICATE_EXPIRED,
  majority: causes.MAJORITY_LOST,
  links: causes.CUT_OFF,
  term: causes.CUT_OFF,
  leader: causes.NO_LEADER,
  agreement: causes.CUT_OFF,
  members: causes.MEMBER_DOWN,
  alarms: causes.QUOTA_FULL,
  database: causes.QUOTA_FULL,
  [ROOM_CHECK]: causes.DISK_FULL,
  commit: causes.NO_ANSWER,
  version: causes.MIXED_VERSIONS,
};

/** These show that something is wrong, and not why. */
const SYMPTOMS = ['term', 'leader', 'agreement', 'members', 'commit'];
/** The states of the endpoints may say more than these. */
const ABOUT_SERVERS = ['majority', 'leader', 'members', 'agreement'];

export function faultInChecks({ checks, list, endpoints = [] }: Examination): Fault | null {
  const order = Object.keys(CAUSE_OF_CHECK);
  const rank = ({ name }: DoctorCheck): number => (order.includes(name) ? order.indexOf(name) : order.length);
  const failed = checks.filter(({ ok }) => ok === false).sort((a, b) => rank(a) - rank(b));
  const [first] = failed;
  if (first === undefined) return null;
  const isCorrupt = list.alarmKinds?.includes('corrupt') === true;
  const { name, fix } = (isCorrupt && failed.find((check) => check.name === 'alarms')) || first;
  const evidence = failed.slice(0, 3).map(describeCheck);
  if (isCorrupt) return { cause: causes.DIVERGED, evidence, repair: fix };
  const isOtherAlarm = name === 'alarms' && list.alarmKinds?.includes('no-space') !== true;
  const cause = (isOtherAlarm ? undefined : CAUSE_OF_CHECK[name]) ?? causes.UNKNOWN;
  const isUnexplained = cause === causes.UNKNOWN || SYMPTOMS.includes(name);
  if (!ABOUT_SERVERS.includes(name)) return { cause, evidence, repair: fix, isUnexplained };
  if (list.leader !== null && list.members.some(({ movedTo, healthy }) => !healthy && movedTo !== undefined))
    return { cause: causes.ADDRESS_CHANGED, evidence };
  return { evidence, ...(fromStates(endpoints) ?? { cause, isUnexplained }) };
}

function describeCheck({ name, detail }: DoctorCheck): string {
  return `${name}: ${detail}`;
}

/** Unsealing may be all that is needed. Other states count only if no server is in a third one. */
function fromStates(rows: readonly EndpointRow[]): Omit<Fault, 'evidence'> | undefined {
  const sealed = rows.filter(({ state }) => state === 'sealed');
  const row = sealed.find(({ unsealsItself }) => unsealsItself !== true) ?? sealed[0];
  if (row !== undefined)
    return { cause: causes.SEALED, repair: adviseOnSeal(row), isUnexplained: row.unsealsItself === true };
  const states = new Set(rows.map(({ state }) => state).filter((state) => state !== 'serving'));
  const cause = states.size === 1 ? CAUSE_OF_STATE[[...states].join()] : undefined;
  return cause && { cause };
}

const IF_RENEWED = 'If its file was renewed, the server has not loaded it. With --host, doctor compares the two';
const REPAIR_OF_FLAW: Readonly<Record<CertificateFlaw, string>> = {
  expired: `Renew the certificate of the server, or its authority. ${IF_RENEWED}`,
  'not-yet-valid': 'Check the clock of this machine, and that of the issuer of the certificate',
  name: `Call the server by a name in its certificate, or give one with --tls-server-name, or reissue it. ${IF_RENEWED}`,
  authority: `Name the authority that has issued the certificate of the server with --cacert. ${IF_RENEWED}`,
};

/** This tool has refused a server, which therefore has not seen its credentials. */
function fromUntrusted(rows: readonly EndpointRow[]): Omit<Fault, 'evidence'> | undefined {
  const [flaw] = rows.flatMap((row) => row.flaw ?? []);
  if (flaw === undefined) return undefined;
  const cause = flaw === 'expired' ? causes.CERTIFICATE_EXPIRED : causes.CERTIFICATE_WRONG;
  return { cause, repair: REPAIR_OF_FLAW[flaw] };
}

/** The member list could not be read. */
export function faultInError(error: InspectorError, rows: readonly EndpointRow[]): Fault {
  const evidence = [error.message];
  const rule = error instanceof RefusedError ? error.rule : null;
  if (rule === 'mixed-clusters' || rule === 'wrong-lineage') return { cause: causes.OTHER_CLUSTER, evidence };
  const untrusted = fromUntrusted(rows);
  if (untrusted !== undefined && rule !== 'not-authorized') return { ...untrusted, evidence };
  if (rule === 'not-authorized' || rows.some(({ state }) => state === 'denied'))
    return { cause: causes.CREDENTIALS_REFUSED, evidence, repair: error.hint };
  if (!rows.some(({ isMute, state }) => isMute === true || state === 'serving'))
    return { cause: causes.UNREACHABLE, evidence, repair: error.hint };
  const unconfirmed = rows.some(({ isMute }) => isMute === true)
    ? ['A time-out does not show whether there is a leader. Some servers answer only once they have one.']
    : [];
  return { cause: causes.NO_ANSWER, evidence, unconfirmed, isUnexplained: true };
}
