import { RefusedError } from '../../../errors.ts';
import { type ClusterKind, JOINS_BY_ITSELF } from '../../../live/cluster.ts';
import { type LiveMember, type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import { planMembership } from '../../membership/plan.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { compareVersions } from '../../upgrade/version-rules.ts';
import { type DoctorCheck, good, notKnown, warning, wrong, shellFix, toolFix } from '../check.ts';
import { inWords } from '../cluster/facts.ts';
import { commandText, helpText } from '../../../model/command.ts';

/** The new member as it would be added. */
export interface Newcomer {
  readonly name: string;
  readonly address: string;
}

/** The spelling that the members of this cluster have: etcd's are URLs, with the scheme that the others have. */
export function asPeerAddress(kind: ClusterKind, address: string, { members }: Pick<MemberList, 'members'>): string {
  const plain = address.replace(/^https?:\/\//i, '').replace(/\/$/, '');
  if (kind !== 'etcd') return plain;
  const isSecure = members.some(({ addresses }) => addresses.some((known) => known.startsWith('https:')));
  return /^https?:\/\//i.test(address) ? address.replace(/\/$/, '') : `http${isSecure ? 's' : ''}://${plain}`;
}

/** The next name in the row of the others: `n4` behind `n1 n2 n3`; else one made of the host. */
export function nextName({ members, removedIds }: MemberList, host: string): string {
  const taken = new Set([...members.flatMap(({ id, name }) => [id, name]), ...removedIds]);
  const numbered = members.flatMap(({ name }) => {
    const [, stem, number] = /^(.*?)(\d+)$/.exec(name) ?? [];
    return stem === undefined ? [] : [{ stem, number: Number(number) }];
  });
  const stem = numbered[0]?.stem;
  const isRow = members.length > 0 && numbered.length === members.length && numbered.every((one) => one.stem === stem);
  const fromHost = /^[A-Za-z][A-Za-z0-9-]*/.exec(host)?.[0] ?? 'new';
  let number = isRow ? Math.max(...numbered.map((one) => one.number)) + 1 : 2;
  let name = isRow ? `${stem}${number}` : fromHost;
  for (; taken.has(name); number += 1) name = `${isRow ? stem : `${fromHost}-`}${number}`;
  return name;
}

/** @param majorityAnswers Null: a read was not permitted. @param down Members that were asked and do not answer. */
export function judgeMembership(
  kind: ClusterKind,
  list: MemberList,
  newcomer: Newcomer,
  { majorityAnswers, down }: { majorityAnswers: boolean | null; down: readonly LiveMember[] },
): DoctorCheck[] {
  const cluster = judgeCluster(kind, list, majorityAnswers, down);
  return list.leader === null ? [cluster] : [cluster, ...judgeRoom(kind, list, newcomer)];
}

function judgeCluster(
  kind: ClusterKind,
  list: MemberList,
  majorityAnswers: boolean | null,
  down: readonly LiveMember[],
): DoctorCheck {
  const name = 'cluster';
  const settle = `Settle that first: ${commandText('doctor')}`;
  if (list.leader === null) return wrong(name, 'there is no leader, so no member can be added', settle);
  const leads = `${nameOf(list, list.leader)} leads`;
  if (majorityAnswers === false) return wrong(name, `${leads}, and a majority does not answer`, settle);
  const names = inWords(down.map(({ id }) => nameOf(list, id)));
  if (down.length > 0)
    return kind === 'etcd'
      ? wrong(name, `${names} ${down.length === 1 ? 'is' : 'are'} down: most releases take no new member then`, settle)
      : warning(name, `${leads}, and ${names} ${down.length === 1 ? 'is' : 'are'} down`, settle);
  return majorityAnswers === null
    ? notKnown(name, `${leads}; whether a majority answers could not be tried`)
    : good(name, `${leads}, and a majority answers`);
}

function judgeRoom(kind: ClusterKind, list: MemberList, { name, address }: Newcomer): DoctorCheck[] {
  const present = list.members.find(({ addresses }) => addresses.includes(address));
  const free = good('name', `${name} is free`);
  if (present?.hasStarted === false)
    return [good('membership', 'added already, and not started yet: member add prints its settings'), free];
  try {
    // Members that were not asked are taken for healthy: here it only matters which names and addresses are taken.
    const members = list.members.map((member) => ({ ...member, healthy: true }));
    if (!JOINS_BY_ITSELF.has(kind))
      planMembership({ kind: 'add', id: name, name, address }, { ...list, members }, kind);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    const isName = error.rule === 'name-in-use' || error.rule === 'id-reused';
    return [wrong(isName ? 'name' : 'membership', error.reason, error.hint)];
  }
  if (present !== undefined)
    return [wrong('membership', `${nameOf(list, present.id)} is a member at ${address} already`, 'Nothing to join')];
  const oldest = list.members.flatMap(({ version }) => version ?? []).toSorted(compareVersions)[0];
  if (kind === 'etcd' && oldest !== undefined && compareVersions(oldest, '3.4') < 0)
    return [
      warning(
        'membership',
        `etcd ${oldest} has no learners: the new member counts for the majority at once`,
        shellFix(`env ETCDCTL_API=3 etcdctl member add ${shellQuote(name)} --peer-urls=${shellQuote(address)}`),
      ),
      free,
    ];
  const learner = list.members.find(({ role }) => role === 'learner');
  if (kind === 'etcd' && learner !== undefined)
    return [
      wrong(
        'membership',
        `${nameOf(list, learner.id)} is a learner still, and etcd takes one at a time`,
        toolFix(`raft-inspector member promote ${nameOf(list, learner.id)}`),
      ),
      free,
    ];
  return [judgeMargin(list), free];
}

/** An even number of voters needs one more for a majority, and survives no more. */
function judgeMargin({ members }: MemberList): DoctorCheck {
  const { voters } = toleranceOf(members);
  const after = voters + 1;
  const survives = Math.ceil(after / 2) - 1;
  const detail = `with it ${after} voters, of which ${survives === 0 ? 'none' : survives} may fail`;
  return after % 2 === 0 && voters > 1
    ? warning(
        'membership',
        `${detail}: no more than now`,
        `Add a further one as well, or put it in the place of another: ${helpText('member replace')}`,
      )
    : good('membership', detail);
}
