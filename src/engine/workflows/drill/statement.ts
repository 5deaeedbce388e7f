import type { DrillObjective, DrillRecord } from '../../model/drill-record.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { counted, missedWords } from '../../report/words.ts';
import type { Audit } from './audit.ts';
import type { ScenarioResult } from './scenario.ts';
import type { ClusterStage } from './stage/stage.ts';

interface Facts {
  readonly result: ScenarioResult | null;
  readonly judged: Pick<DrillRecord, 'verdict' | 'problem'>;
  readonly checks: readonly CheckLine[];
  readonly objectives: readonly DrillObjective[];
  readonly audit: Audit | null;
  readonly stage: Pick<ClusterStage, 'file' | 'isShared' | 'hasKeys' | 'software'>;
  readonly acknowledged: number;
}

/** Five sentences for readers of nothing else: broken, done, proven, not tested, and whether the objectives held. */
export function statementOf({ result, judged, checks, objectives, audit, stage, acknowledged }: Facts): string[] {
  const { file } = stage;
  const writes = `with ${acknowledged} writes of ${file.load.valueBytes} bytes`;
  const elsewhere = `Your other clusters were not tested: these were ${file.nodes} members of ${stage.software},`;
  const onPractice = [
    `Your own network, disks, data size and version were not tested: ${file.nodes} processes of`,
    `the ${file.engine} engine ran on one machine, ${writes}`,
  ]
    .join(' ')
    .concat(file.backup === undefined ? '.' : ', on a copy of your own backup.');
  const load = stage.hasKeys ? writes : 'which were asked and not written to';
  const notTested = stage.isShared ? `${elsewhere} ${load}.` : onPractice;
  if (judged.verdict === 'could-not-run')
    return [
      'The drill could not run, so it says nothing about the cluster.',
      `The reason: ${judged.problem ?? 'unknown'}.`,
      'Nothing was proven.',
      notTested,
      'No objective was measured.',
    ];
  const missed = objectives.filter((objective) => !objective.ok);
  const others = objectives.length - missed.length;
  const held = [
    ...missed.map((objective) => `${missedWords(objective)}.`),
    ...(missed.length === 0 ? [`All ${others} objectives held.`] : others === 0 ? [] : [`The other ${others} held.`]),
  ].join(' ');
  if (result === null)
    return [
      'The drill ended early.',
      `The reason: ${judged.problem ?? 'unknown'}.`,
      'Nothing was proven.',
      notTested,
      held,
    ];
  const doubtful = audit === null ? 0 : audit.doubtful.there + audit.doubtful.absent;
  const doubt =
    doubtful === 0
      ? ''
      : ` ${counted(doubtful, 'write')} of unknown outcome ${doubtful === 1 ? 'is' : 'are all'} explained.`;
  // A missed limit takes nothing from what the checks have proven.
  const proven = checks.some((check) => check.ok === false)
    ? `Not all of it held: ${judged.problem ?? 'a check failed'}.`
    : `${result.proven}${doubt}`;
  return [result.broken, result.done, proven, notTested, held];
}
