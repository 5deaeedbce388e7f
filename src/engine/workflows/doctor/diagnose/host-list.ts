// What `doctor` says when the named hosts and the members differ.
import {
  compareHosts,
  describeUnnamed,
  findReturned,
  type HostComparison,
  NAME_ALL_HOSTS,
} from '../../../cluster/named-hosts.ts';
import { type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import { command, type ConnectionFlags, formatCommand } from '../../../model/command.ts';
import { type DoctorCheck, overallState, warning } from '../../../model/doctor-check.ts';
import { showList } from '../../../model/measure-words.ts';
import type { Records } from '../../../operations/change/records.ts';
import type { RemoteHostReport } from '../host/examine-host.ts';
import type { HostFindings } from './facts.ts';

export interface HostListFacts {
  readonly list: MemberList;
  readonly hostFindings: readonly HostFindings[];
  readonly records: Records['found'];
  /** Whether the leader keeps the member list in step with the servers that run. */
  readonly dropsMembers: boolean;
  readonly connection: ConnectionFlags;
}

export interface HostList {
  /** The names of the members whose hosts were not named. */
  readonly unexamined: readonly string[];
  /** The hosts that the cluster does not need. No fault of theirs is repaired. */
  readonly outside: ReadonlyMap<string, 'retired' | 'unneeded'>;
  /** Only warnings, so there is none while the hosts are those of the members. */
  readonly checks: readonly DoctorCheck[];
}

export const SAME_HOSTS: HostList = { unexamined: [], outside: new Map(), checks: [] };

const LEAVE_OUT = 'Take it out of --host, of your profiles, and of the hosts that snapshot follow is given';

const NO_POD =
  'Their pods are gone, or they run outside of this StatefulSet. Examine those that run elsewhere separately';

export function judgeHostList(facts: HostListFacts): HostList {
  const { list, hostFindings, records, dropsMembers } = facts;
  const hosts = hostFindings.map(({ host, member, server, id }) => ({
    name: host,
    memberId: member?.id,
    isExamined: server !== null,
    words: id == null ? [] : [id],
  }));
  const compared = compareHosts(list, hosts, { record: records.member, dropsMembers });
  const outside = findOutside(compared, hostFindings);
  const { unnamed } = compared;
  const fix = hostFindings.some(({ pod }) => pod !== undefined) ? NO_POD : NAME_ALL_HOSTS;
  const checks = [
    ...(unnamed.length === 0 ? [] : [warning('hosts', describeUnnamed(list, unnamed), fix)]),
    ...checkFormer(compared.retired.filter((host) => outside.has(host))),
    ...checkReturned(facts),
  ];
  return { unexamined: unnamed.map(({ id }) => nameOf(list, id)), outside, checks };
}

/** A removed server that runs may disturb the others, and a pod cannot be left out, so both keep their diagnosis. */
function findOutside({ retired, unneeded }: HostComparison, hostFindings: readonly HostFindings[]) {
  const idle = hostFindings.filter(({ server, pod }) => server?.isRunning !== true && pod === undefined);
  return new Map(
    idle.flatMap(({ host, obstacle }): [string, 'retired' | 'unneeded'][] => {
      if (retired.includes(host)) return [[host, 'retired']];
      return obstacle === 'unreachable' && unneeded.includes(host) ? [[host, 'unneeded']] : [];
    }),
  );
}

function checkFormer(names: readonly string[]): DoctorCheck[] {
  const detail = `the member on ${showList(names)} was removed on purpose`;
  return names.length === 0 ? [] : [warning('former-hosts', detail, `Leave its server stopped. ${LEAVE_OUT}`)];
}

function checkReturned({ list, records, dropsMembers, connection }: HostListFacts): DoctorCheck[] {
  const { voters } = toleranceOf(list.members);
  // A recovery adds every host that it is given, and so may have added this one on purpose.
  const member = dropsMembers && records.recovery?.voters !== voters ? findReturned(list, records.member) : undefined;
  if (member === undefined) return [];
  const name = nameOf(list, member.id);
  const remove = formatCommand(command('member remove', [name], connection));
  const detail = `${name} was removed on purpose, and has joined again as one of ${voters} voters`;
  return [
    warning('former-members', detail, `With its host among those named, this removes it and keeps it down: ${remove}`),
  ];
}

/** The checks of such a host would advise bringing its server back. */
export function withoutRepairs(report: RemoteHostReport, { outside }: HostList): RemoteHostReport {
  const [reason, [first]] = [outside.get(report.host), report.checks];
  if (reason === undefined || first === undefined) return report;
  const fix =
    reason === 'retired'
      ? 'Its member was removed on purpose. Leave its server stopped'
      : `No member that is down can be on it. If it was retired, leave it off. ${LEAVE_OUT}`;
  const checks = [first.name === 'host' ? { ...first, fix } : warning('membership', 'it is no member', fix)];
  return { ...report, state: overallState(checks), checks };
}
