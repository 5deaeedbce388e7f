// `recover run` is the usual next step. It is not printed where it would refuse, or would find nothing to do.
import { hasStaleLeader } from '../../../cluster/election.ts';
import type { JudgedSituation } from '../../../cluster/judge-situation.ts';
import type { Decision } from '../../../cluster/situation/decision.ts';
import { adviseRemoval, listExtra, listLost } from '../../../cluster/situation/lost-members.ts';
import { type InspectorError, NoSourceError, RefusedError } from '../../../errors.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { MEMBER_DOWN } from '../../../model/causes.ts';
import {
  type Command,
  command,
  type ConnectionFlags,
  formatCommand,
  placeholder,
  type ToolCommand,
  withFlags,
  withGivenFlags,
} from '../../../model/command.ts';
import type { Host } from '../../../sites/host.ts';
import type { Verdict } from './diagnose.ts';
import type { HostFindings } from './facts.ts';

export interface RecoveryFacts {
  readonly list: MemberList | null;
  readonly hostFindings: readonly HostFindings[];
  /** What `recover run` finds on the hosts that were named. */
  readonly situation: JudgedSituation;
  readonly recover: ToolCommand<'recover run'>;
  readonly connection: ConnectionFlags;
  readonly named: readonly Pick<Host, 'name' | 'target' | 'abilities'>[];
  /** Whether the cluster gives a server its vote by itself. */
  readonly promotesByItself: boolean;
}

/** A run that follows another command is left as it is, because that command changes what the run finds. */
export function reviseRecovery(verdict: Verdict, facts: RecoveryFacts): Verdict {
  const { situation, recover, connection } = facts;
  const [first] = verdict.next;
  if (first === undefined || !('id' in first) || first.id !== 'recover run') return verdict;
  if (!isOnSameHosts(facts)) return withRemovals(verdict, facts, listUnseenExtra(verdict, facts));
  if (formatCommand(first) !== formatCommand(recover)) return verdict;
  if (!situation.isKnown) return situation.refusal ? withRefusal(verdict, situation.refusal) : verdict;
  const { conflict, offersSalvage, dispute, extraMembers = [] } = situation.value;
  // A profile may name a repository too.
  const mayHaveBackup = (connection.profile ?? withGivenFlags(recover, 'next').flags['repo']) !== undefined;
  if (conflict instanceof NoSourceError && !offersSalvage && dispute === null && !mayHaveBackup)
    return amend(verdict, conflict.hint, [withFlags(recover, { snapshot: placeholder('file') })]);
  // Any other conflict is a preview of the choices, which only the run can show.
  if (conflict !== null || hasWork(situation.value, facts)) return verdict;
  if (extraMembers.length > 0) return withRemovals({ ...verdict, next: [] }, facts, extraMembers);
  const advice = [adviseOnLost(situation.value, facts), adviseOnStuck(verdict, situation.value, facts)];
  return amend(verdict, advice.filter(Boolean).join('. '), []);
}

/** The run also gets the hosts of members that were not named, and nothing is known about those. */
function isOnSameHosts({ recover, connection, named }: RecoveryFacts): boolean {
  const { host } = recover.flags;
  if (named.length === 0) return false;
  if (host === connection.host) return true;
  return typeof host === 'string' && host.split(',').every((each) => named.some(({ target }) => target === each));
}

function hasWork({ hosts }: Decision, { list, hostFindings, promotesByItself }: RecoveryFacts): boolean {
  // The run also waits for pods, and says how to free those of a lost node.
  if (hostFindings.some(({ pod }) => pod !== undefined) && hosts.length < hostFindings.length) return true;
  if (list?.leader == null || hasStaleLeader(list)) return true;
  const isPromoted = (name: string): boolean => {
    const { member } = hostFindings.find(({ host }) => host === name) ?? {};
    return !promotesByItself && member?.role === 'learner' && member.healthy;
  };
  return hosts.some(({ host, action, isRunning }) => (isRunning ? isPromoted(host) : action !== 'keep'));
}

/** New data is the last resort for a server that runs, and so is no step to type at once. */
function adviseOnStuck({ diagnosis }: Verdict, { hosts }: Decision, { recover }: RecoveryFacts): string {
  const [stuck] = hosts.filter(({ isRunning }) => isRunning);
  if (stuck === undefined || diagnosis?.isReasonUnknown !== true) return '';
  const replace = formatCommand(withFlags(recover, { replace: stuck.host }));
  return `If ${stuck.host} stays behind even after a restart, this sets its data aside and adds it again: ${replace}`;
}

function adviseOnLost({ lostMembers = [] }: Decision, facts: RecoveryFacts): string {
  const [lost] = lostMembers;
  if (lost === undefined) return '';
  const hosts = listAnswering(facts);
  const add =
    hosts === undefined
      ? []
      : [
          `This adds a new host: ${formatCommand(withFlags(facts.recover, { host: [...hosts, placeholder('new host')] }))}`,
        ];
  return [...add, `This goes on without it: ${formatCommand(removal(lost.name, facts))}`].join('. ');
}

/** Without their hosts, only the operator knows whether the members that are down are gone for good. */
function listUnseenExtra({ diagnosis }: Verdict, { list, hostFindings }: RecoveryFacts): string[] {
  if (list?.leader == null || diagnosis?.cause !== MEMBER_DOWN.id) return [];
  return listExtra(
    list,
    listLost(list, ({ id }) => hostFindings.some(({ member, server }) => member?.id === id && server !== null)),
  );
}

function withRemovals(verdict: Verdict, facts: RecoveryFacts, members: readonly string[]): Verdict {
  if (members.length === 0) return verdict;
  const next = [...verdict.next, ...members.map((member) => removal(member, facts))];
  return amend(verdict, adviseRemoval(members).replace(/\.$/, ''), next);
}

/** The preview of a removal, through the hosts that answer. */
function removal(member: string, facts: RecoveryFacts): Command {
  const hosts = listAnswering(facts);
  const isTrimmed = hosts !== undefined && hosts.length < facts.named.length;
  return command('member remove', [member], { ...facts.connection, ...(isTrimmed && { host: hosts.join(',') }) });
}

/** Undefined unless --host can name them. */
function listAnswering({ named, hostFindings }: RecoveryFacts): string[] | undefined {
  if (named.length === 0 || !named.every(({ abilities, target }) => abilities.isNamedByAddress && target !== ''))
    return undefined;
  return named
    .filter(({ name }) => hostFindings.some(({ host, server }) => host === name && server !== null))
    .map(({ target }) => target);
}

function withRefusal(verdict: Verdict, refusal: InspectorError): Verdict {
  const reason = refusal instanceof RefusedError ? refusal.reason : refusal.message;
  // The hint of a denial leads back to doctor.
  const hint = refusal instanceof RefusedError && refusal.rule === 'not-authorized' ? [] : [refusal.hint];
  return amend(
    verdict,
    [`recover run would refuse, because ${reason}`, ...hint, 'Then run doctor again'].join('. '),
    [],
  );
}

function amend({ diagnosis }: Verdict, advice: string, next: readonly Command[]): Verdict {
  return {
    diagnosis: diagnosis && advice ? { ...diagnosis, repair: `${diagnosis.repair}. ${advice}` } : diagnosis,
    next,
  };
}
