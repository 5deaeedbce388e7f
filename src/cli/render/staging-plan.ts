import type { Hooks } from '../../engine/workflows/drill/staging/staging-journal.ts';
import { writesKeys } from '../../engine/workflows/drill/engines.ts';
import type { StagingPlan, StagingStep } from '../../engine/workflows/drill/staging/staging-plan.ts';
import { head, paragraphs, table } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { counted, listOf } from './words.ts';

/** What a drill will do to a running cluster: who is stopped when, what is written, and what brings all back. */
export function* stagingPlanScreen(plan: StagingPlan, hooks: Hooks, endpoints: readonly string[], style: Style): Lines {
  const { kind, clusterId, scenario, steps, members, prefix, rate, seconds } = plan;
  yield* head(
    style,
    'DRILL',
    `${scenario.name} on your own cluster ${clusterId}`,
    `${kind}, ${counted(members.length, 'member')}`,
  );
  yield* table(style, steps, [
    { header: '', cell: (step) => String(steps.indexOf(step) + 1) },
    { header: 'STOPS', cell: (step) => style.strong(listOf(step.members)) },
    { header: 'WHICH IS', cell: whoIs },
  ]);
  yield* paragraphs(style, [
    ['stop', hooks.stop],
    ['start', hooks.start],
    writesKeys(kind)
      ? ['writes', `${rate} operations a second, on keys under ${prefix} only; removed at the end`]
      : ['writes', `nothing: ${rate} requests a second show whether it serves, and lost writes are not counted`],
    ['lasts', `about ${seconds} s${steps.length > 1 ? '; a member is well again before the next one is stopped' : ''}`],
    ['contacts', endpoints.length === 0 ? null : `${endpoints.join(', ')}, and the members they name`],
    [
      'way back',
      'What is stopped is started again, also after Ctrl-C or an error. After a kill, run the same command again',
    ],
  ]);
}

function whoIs({ stops }: StagingStep): string {
  if (stops === 'majority') return 'a majority: nothing is served meanwhile';
  return stops === 'leader' ? 'the leader, or whoever leads by then' : 'a follower';
}
