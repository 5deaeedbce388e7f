import { EXIT } from '../../engine/errors.ts';
import { type Command, formatCommand } from '../../engine/model/command.ts';
import { counted, showDuration } from '../../engine/model/measure-words.ts';
import { chooseExit, type ClusterStatus } from '../../engine/workflows/doctor/cluster-status.ts';
import { escapeControl } from '../frame/escape.ts';
import { head, table } from '../render/screen.ts';
import { displayWidth, type Lines, padTo, type Style } from '../render/style.ts';

const WIDTH = 100;

export interface StatusLine {
  readonly row: ClusterStatus;
  readonly next: Command | null;
}

const day = (time: string | null): string | null => time?.slice(0, 10) ?? null;
/** Only the largest unit, such as `3 h`. */
const roughly = (ms: number): string => showDuration(ms).split(' ').slice(0, 2).join(' ');

function chooseVerdict(rows: readonly ClusterStatus[]): string {
  const exit = chooseExit(rows);
  if (exit === EXIT.findings)
    return rows.some(({ health }) => health === 'down' || health === 'degraded') ? 'UNHEALTHY' : 'UNPROTECTED';
  if (exit !== EXIT.ok) return exit === EXIT.unreachable ? 'UNVERIFIED' : 'DUE';
  return rows.some(({ problem }) => problem !== null) ? 'WARNING' : 'HEALTHY';
}

function shorten(text: string, width: number): string {
  const letters = Array.from(text).slice(0, width + 1);
  if (displayWidth(letters.join('')) <= width) return text;
  while (displayWidth(letters.join('')) > width - 3) letters.pop();
  return `${letters.join('')}...`;
}

export function* statusScreen(lines: readonly StatusLine[], nowMs: number, style: Style): Lines {
  const rows = lines.map(({ row }) => row);
  const troubled = lines.filter(({ row }) => row.problem !== null);
  const all = counted(rows.length, 'cluster');
  const need = `${troubled.length} of ${all} ${troubled.length === 1 ? 'needs' : 'need'} attention`;
  yield* head(style, chooseVerdict(rows), troubled.length === 0 ? all : need);
  const width = style.terminal ? style.width : WIDTH;
  yield* table({ ...style, width: style.terminal ? width : Infinity }, rows, [
    { header: 'PROFILE', cell: ({ profile }) => profile },
    { header: 'PRODUCT', cell: ({ product }) => product, drop: 1 },
    { header: 'HEALTH', cell: ({ health }) => style.state(health) },
    { header: 'MARGIN', cell: ({ margin }) => margin, align: 'right' },
    { header: 'BACKUP', cell: ({ backup }) => backup && style.state(backup) },
    { header: 'LOSS', cell: ({ lossMs }) => (lossMs === null ? null : roughly(lossMs)), drop: 6 },
    {
      header: 'PROVEN',
      cell: ({ provenAt }) => provenAt && `${roughly(Math.max(0, nowMs - Date.parse(provenAt)))} ago`,
      drop: 4,
    },
    { header: 'NEXT DRILL', cell: (row) => (row.isDrillDue ? style.state('due') : day(row.drillDueAt)), drop: 3 },
    {
      header: 'CHANGE',
      cell: ({ change }) => change && style.caution(change === 'running' ? change : 'open'),
      drop: 5,
    },
    { header: 'CERT ENDS', cell: ({ certificateEndsAt }) => day(certificateEndsAt), drop: 2 },
  ]);
  if (troubled.length > 0) yield '';
  const indent = Math.max(0, ...troubled.map(({ row }) => displayWidth(row.profile))) + 4;
  for (const { row, next } of troubled) {
    const text = escapeControl((row.problem ?? '').split('\n')[0] ?? '');
    const room = Math.max(20, Math.min(width, WIDTH) - indent);
    yield padTo(`  ${style.strong(row.profile)}`, indent) + (style.verbose ? text : shorten(text, room));
    if (next !== null) yield ' '.repeat(indent) + style.command(formatCommand(next));
  }
}
