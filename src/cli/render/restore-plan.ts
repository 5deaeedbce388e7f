import { counted, showList, showSize, showTime } from '../../engine/model/measure-words.ts';
import type { RestorePlan } from '../../engine/model/restore-plan.ts';
import { objectiveValue } from '../../engine/report/words.ts';
import { head, paragraphs, table } from './screen.ts';
import type { Lines, Style } from './style.ts';

const POINTS = { latest: 'the newest state', given: 'the state that you named', drawn: 'the state that the seed drew' };

export function* restorePlanScreen(plan: RestorePlan, style: Style): Lines {
  const { source, product, hosts, cut, checks, unfinished, obstacles } = plan;
  const verdict = obstacles.length === 0 ? 'PREVIEW' : 'BLOCKED';
  yield* head(style, verdict, `restore drill from ${source}`, `${product}, ${counted(hosts.length, 'target')}`);
  yield* table(style, hosts, [
    { header: 'TARGET', cell: ({ host }) => host },
    { header: 'NOW', cell: ({ found }) => found },
    { header: 'RELEASE', cell: ({ release }) => release ?? '-' },
    { header: 'SERVICE', cell: ({ service }) => service, drop: 1 },
    { header: 'DATA', cell: ({ dataDir }) => dataDir, drop: 2 },
  ]);
  const reachable = showList(['its own members', 'you', ...cut.allowed]);
  const limits = plan.objectives.map(
    ({ name, limit, isDefault }) =>
      `${name === 'rtoMs' ? 'RTO' : 'RPO'} ${objectiveValue(name, limit)}${isDefault ? " (the tool's default)" : ''}`,
  );
  yield* paragraphs(style, [
    [
      'first',
      unfinished && `The drill that ${unfinished.operator} began at ${showTime(unfinished.startedAt)} is cleaned up`,
      style.caution,
    ],
    ['backup', describeBackup(plan)],
    [
      'cut',
      cut.gap === null
        ? `With ${cut.means}, the copy reaches only ${reachable}, apart from services such as DNS`
        : null,
    ],
    ['cut', cut.gap === null ? null : `It cannot be proven: ${cut.gap}`, style.caution],
    ['checks', checks.length === 0 ? 'None of your own. Add --check to test your application' : [...checks]],
    ['limits', limits.join(', ')],
    ['clean-up', 'The copy is deleted, and the cut is lifted. If the drill is killed, run the same command again'],
    ['note', plan.risks.length === 0 ? null : [...plan.risks], style.caution],
    ['blocked', obstacles.length < 2 ? null : obstacles.map(({ message }) => message), style.bad],
  ]);
}

function describeBackup({ snapshot, point, reached }: RestorePlan): string[] {
  const time = reached?.time == null ? '' : `, ${showTime(reached.time)}`;
  const state = `It restores ${POINTS[point]}${reached?.index == null ? '' : `: entry ${reached.index}${time}`}`;
  if (snapshot === null) return [state];
  const taken = snapshot.takenAt === null ? '' : ` from ${showTime(snapshot.takenAt)}`;
  const log = reached?.replayed ? `, and ${counted(reached.replayed, 'entry', 'entries')} of the log` : '';
  return [state, `It uses a snapshot of ${showSize(snapshot.bytes)}${taken}${log}`];
}
