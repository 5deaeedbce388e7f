import type { ClusterKind } from '../engine/live/cluster.ts';
import type { MembershipPlan } from '../engine/workflows/membership/plan.ts';
import { joinCaution, type ManualStep, retireWords } from '../engine/model/old-members.ts';
import { productNamed } from '../engine/products/index.ts';
import { caseDirectory } from '../engine/workflows/recover/case/case-directory.ts';
import { planFiles } from '../engine/workflows/recover/case/case-files.ts';
import { manualLines } from './render/manual-steps.ts';
import type { Lines, Style } from './render/style.ts';
import { command, type Command, type ConnectionFlags } from '../engine/model/command.ts';

/** The only settings of an etcd member that have to change when its host joins again. */
const INITIAL_CLUSTER = /^--initial-cluster(-state)? /;

/**
 * What to do on the hosts of the members that a change adds and removes.
 * @param settings What the new member is started with; empty if no member has to be started.
 */
export function* hostAdviceLines(
  { members }: MembershipPlan,
  kind: ClusterKind,
  settings: readonly string[],
  style: Style,
): Lines {
  const [joining, leaving] = ['+', '-'].map((sign) => members.find((member) => member.sign === sign));
  if (leaving !== undefined) {
    const when = leaving.healthy ? ', once it is removed' : '';
    const text = `${retireWords(productNamed(kind).recovery.hostAdvice, 'it')}. With its old settings, a server without data may found a new cluster.`;
    yield* manualLines(`On the old host of ${leaving.name}${when}:`, [{ text }], style);
  }
  if (settings.length === 0) return;
  const host = joining === undefined ? 'the new member' : joining.name;
  yield* manualLines(`Start it on the host of ${host}:`, startSteps(kind, settings), style);
}

function startSteps(kind: ClusterKind, settings: readonly string[]): ManualStep[] {
  const changes = settings.filter((setting) => INITIAL_CLUSTER.test(setting)).map((flag) => flag.replace(' ', '='));
  return [
    { text: `${retireWords(productNamed(kind).recovery.hostAdvice, 'any earlier member there')}.` },
    changes.length === 0
      ? { text: `${joinCaution(productNamed(kind).recovery.hostAdvice)}.` }
      : {
          text:
            'If it has a static pod manifest or a unit, keep that and change only these two settings before you ' +
            'put it back. With the old ones, it may found a new, empty cluster:',
          command: changes.join('\n'),
        },
    { text: 'Otherwise use the command above. Its paths, file names and client ports are guesses.' },
  ];
}

/**
 * A cluster with two voters survives no failure, so a third comes next. Where the case of its recovery is here,
 * `recover verify` knows the name and the address.
 */
export function thirdVoterCommands(
  { before, after, clusterId }: MembershipPlan,
  connection: ConnectionFlags,
): Command[] {
  if (after.voters.length !== 2 || before.voters.length > 2) return [];
  return planFiles(caseDirectory(undefined, clusterId, clusterId)).length === 1
    ? [command('recover verify', [], connection)]
    : [command('member add', ['<name>', '<address>'], connection)];
}
