import { InspectorError, RefusedError } from '../../../errors.ts';
import type { MemberSpace, StateHash } from '../../../live/cluster.ts';
import { clusterChecks } from '../../../live/cluster-checks.ts';
import { compareStates } from '../../../live/compare-states.ts';
import {
  type LiveMember,
  type MemberList,
  nameOf,
  OTHER_MACHINE_FIX,
  UNEQUAL_SETTINGS_FIX,
} from '../../../live/member-list.ts';
import { UNREAD_FIX, unreadChecks } from '../../../live/unread-endpoints.ts';
import { type DoctorCheck, good, notKnown, unread, warning, wrong } from '../check.ts';
import { hostOf, isLoopback } from './host-commands.ts';
import type { Voice } from './voices.ts';
import { commandText, helpText } from '../../../model/command.ts';

const MIB = 1024 * 1024;

/** What every command looks at first, with what is known of each member that is not well, and what helps. */
export function standing(list: MemberList, voices: readonly Voice[]): DoctorCheck[] {
  const ill = list.members.filter(({ healthy }) => !healthy);
  const fixes: Readonly<Record<string, string>> = {
    members: ill.some(({ otherMachine }) => otherMachine !== undefined)
      ? OTHER_MACHINE_FIX
      : `Examine the host of each: ${commandText('doctor host')}`,
    margin: ill.length > 0 ? 'Bring back the members that are down' : `Add members: ${helpText('member add')}`,
    alarms: `Full: see the steps below. Corrupt: compare the disks with ${commandText('inspect fsck')}`,
  };
  const silentLeader = ill.find(({ id }) => id === list.leader);
  return clusterChecks(list).map((check) => {
    if (check.name === 'leader' && silentLeader !== undefined)
      return warning(
        'leader',
        `${check.detail}, say the others; it does not answer here`,
        'See whether the commit check holds: else another one is elected in a moment',
      );
    // Without a leader the questions that follow say what helps.
    const fix = check.ok === true || list.leader === null ? undefined : fixes[check.name];
    const detail =
      check.name === 'members' && ill.length > 0
        ? ill
            .map((member) => `${nameOf(list, member.id)}: ${problemOf(member, voices)}`)
            .toSorted()
            .join('; ')
        : check.detail;
    return { ...check, detail, ...(fix === undefined ? {} : { fix }) };
  });
}

/** Why it does not answer says more than that it does not. */
function problemOf({ addresses, clientUrls = addresses, problem }: LiveMember, voices: readonly Voice[]): string {
  const silent = voices.find((voice) => voice.list === null && isAmong(clientUrls, voice.endpoint));
  return silent?.list === null ? `${silent.endpoint} ${silent.problem}` : (problem ?? 'not healthy');
}

/** Endpoints that do not answer and belong to no member that is known: a wrong name, or an old one. */
export function endpointCheck(list: MemberList, voices: readonly Voice[]): DoctorCheck[] {
  const name = 'endpoints';
  const { members } = list;
  if (voices.every((voice) => voice.list !== null) && list.unreadEndpoints !== undefined)
    return unreadChecks(list).map((check) => ({ ...check, fix: UNREAD_FIX }));
  if (voices.length === 0) return [];
  const silent = voices.flatMap((voice) => (voice.list === null ? [voice] : []));
  const strange = silent.filter(
    ({ endpoint }) => !members.some(({ addresses, clientUrls = addresses }) => isAmong(clientUrls, endpoint)),
  );
  const answering = voices.length - silent.length;
  const [first] = strange;
  // A learner of etcd cannot be asked alone, and was still read together with the others.
  const mark = list.unreadEndpoints === undefined ? {} : { isUnread: true as const };
  const count = `${answering} of ${voices.length} answer`;
  if (first === undefined)
    return [silent.length === 0 ? good(name, count) : { name, ok: null, detail: count, ...mark }];
  const detail = strange.map(({ endpoint, problem }) => `${endpoint} ${problem}`).join('; ');
  const fix = `${first.hint === '' ? 'Check the address' : first.hint}. If it belonged to a former member, leave it out`;
  return [{ ...warning(name, detail, fix), ...mark }];
}

/** `10.0.0.11:2379` is `https://10.0.0.11:2379`, too. */
export function isAmong(urls: readonly string[], endpoint: string): boolean {
  const plain = (text: string): string => text.toLowerCase().replace(/^https?:\/\/|\/$/g, '');
  return urls.some((url) => plain(url) === plain(endpoint));
}

export function versionCheck({ members }: MemberList): DoctorCheck {
  const name = 'version';
  const versions = [...new Set(members.flatMap(({ version }) => version ?? []))].toSorted();
  if (versions.length > 1)
    return wrong(name, `mixed: ${versions.join(', ')}`, `Finish the upgrade: ${commandText('upgrade status')}`);
  return versions[0] === undefined ? notKnown(name, 'no member tells') : good(name, versions[0]);
}

/** A member without `auth` or `mayCall`, for example, lets in what the others refuse. */
export function settingsCheck({ unequalSettings }: MemberList): DoctorCheck[] {
  return unequalSettings === undefined ? [] : [warning('settings', unequalSettings.join('. '), UNEQUAL_SETTINGS_FIX)];
}

/** A member that the others know as localhost is reached by nobody. */
export function addressCheck(list: MemberList): DoctorCheck {
  const name = 'addresses';
  const local = list.members.filter(({ addresses }) => addresses.some((address) => isLoopback(hostOf(address))));
  if (local.length === 0) return good(name, 'none is local to one host');
  if (local.length === list.members.length) return good(name, 'all on this host');
  const names = local.map(({ id }) => nameOf(list, id)).join(', ');
  return wrong(
    name,
    `the others know ${names} by an address that leads to their own host`,
    `Give it one that they reach: ${helpText('member update')}`,
  );
}

export function stateCheck(list: MemberList, hashes: readonly StateHash[] | InspectorError | null): DoctorCheck[] {
  const name = 'state';
  if (hashes instanceof InspectorError) return list.members.length < 2 ? [] : [withoutHashes(name, hashes)];
  if (hashes === null || hashes.length < 2) return [];
  const { verdict, detail } = compareStates(list, hashes);
  if (verdict !== 'apart') return [verdict === 'equal' ? good(name, detail) : notKnown(name, detail)];
  return [wrong(name, detail, `Replace the member that differs from the others: ${helpText('member replace')}`)];
}

/** A user with narrow rights is not meant to compare states, so for that user the check is listed and not required. */
function withoutHashes(name: string, error: InspectorError): DoctorCheck {
  const isDenied = error instanceof RefusedError && error.rule === 'not-authorized';
  return isDenied
    ? notKnown(name, `${error.message}. This needs a user with the root role in ETCDCTL_USER`)
    : unread(name, error.message);
}

export function spaceCheck(space: readonly MemberSpace[] | InspectorError | null): DoctorCheck[] {
  const name = 'database';
  if (space instanceof InspectorError) return [unread(name, space.message)];
  const [fullest] = (space ?? []).toSorted((a, b) => b.fileBytes - a.fileBytes);
  if (fullest === undefined) return [];
  const { fileBytes, usedBytes, quotaBytes } = fullest;
  const size = (bytes: number): string => `${Math.ceil(bytes / MIB)} MiB`;
  const quota = quotaBytes === null ? '' : `, ${size(quotaBytes)} allowed`;
  const detail = `${size(fileBytes)}, ${size(usedBytes)} of it in use${quota}`;
  return [
    quotaBytes === null || fileBytes < 0.8 * quotaBytes
      ? good(name, detail)
      : wrong(name, detail, 'When it is full, it takes no writes: remove keys and history, or allow more'),
  ];
}
