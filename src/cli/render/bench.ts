import {
  type BenchRecord,
  type BenchResult,
  type BenchSettings,
  type Figure,
  FIGURES,
} from '../../engine/model/bench-record.ts';
import { capitals, hang, head, mark, table } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { showDuration, showSize, counted } from '../../engine/model/measure-words.ts';

/** The screen of every `bench` command. */
export function* benchLines({ verdict, settings, machine, results, limits }: BenchRecord, style: Style): Lines {
  const [ours, ...others] = results;
  const ratio = (figure: Figure, other: BenchResult): string | null => {
    const [own, theirs] = [ours?.figures[figure], other.figures[figure]];
    return own == null || !theirs ? null : (own / theirs).toFixed(2);
  };
  const count =
    settings.kind === 'election' ? counted(settings.runs, 'kill') : `median of ${counted(settings.runs, 'round')}`;
  yield* head(style, capitals(verdict), describeBenchmark(settings), `${counted(settings.nodes, 'member')}, ${count}`);
  const figures = (Object.keys(FIGURES) as Figure[]).filter((figure) => ours?.figures[figure] !== undefined);
  yield* table(style, figures, [
    { header: '', cell: (figure) => FIGURES[figure].title },
    { header: 'EMBEDDED', align: 'right', cell: (figure) => showFigure(figure, ours?.figures[figure]) },
    ...others.flatMap((other, at) => [
      {
        // The second column is the same product again.
        header: at === 0 ? other.software.toUpperCase() : 'WITH TLS',
        align: 'right' as const,
        cell: (figure: Figure) => showFigure(figure, other.figures[figure]),
      },
      { header: 'RATIO', align: 'right' as const, cell: (figure: Figure) => ratio(figure, other) },
    ]),
  ]);
  for (const { figure, limit, baseline, measured, met } of limits) {
    const bound = `${FIGURES[figure].better === 'more' ? 'at least' : 'at most'} ${showFigure(figure, limit)}`;
    const origin = baseline === undefined ? '' : ` (baseline ${showFigure(figure, baseline)})`;
    yield* hang(
      style,
      `  ${mark(style, met)}  `,
      `${FIGURES[figure].title}: ${showFigure(figure, measured)}, ${bound}${origin}`,
    );
  }
  const { cores, processor, memoryBytes, node, loadAverage } = machine;
  const facts = `${counted(cores, 'core')} of ${processor}, ${showSize(memoryBytes)}, Node ${node}, load average ${loadAverage.toFixed(2)}`;
  yield* hang(style, '  ', `${facts}. Members and client share this machine, over loopback`);
}

function describeBenchmark(settings: BenchSettings): string {
  if (settings.kind === 'election') return 'leader killed to next write';
  if (settings.kind === 'snapshot') return `snapshot of ${showSize(settings.sizeBytes)}`;
  const what = settings.kind === 'read' ? `${settings.consistency} reads` : 'writes';
  const load = settings.rate === null ? counted(settings.clients, 'client') : `${settings.rate}/s`;
  return `${what} of ${showSize(settings.sizeBytes)}, ${load}`;
}

export function showFigure(figure: Figure, value: number | null | undefined): string {
  if (value == null) return '-';
  const { unit } = FIGURES[figure];
  if (unit === 'B') return showSize(value);
  if (unit === 'ms') return value < 100 ? `${value.toFixed(1)} ms` : showDuration(value);
  return `${Math.round(value)}${unit === 'us' ? ' us' : unit}`;
}
