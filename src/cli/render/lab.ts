import type { LabLinkStatus, LabStatus } from '../../engine/workflows/lab/orders.ts';
import { head, paragraphs, table } from './screen.ts';
import type { Lines, Style } from './style.ts';

/** Shows the leader, the state of each member, and the injected faults of a practice cluster. */
export function* renderLab(status: LabStatus, style: Style): Lines {
  const { members, leader, links, isRunning, supervisor } = status;
  const running = members.filter((member) => member.state === 'running').length;
  const verdict = !isRunning ? 'DOWN' : leader === null ? 'NO LEADER' : 'UP';
  const leads = leader === null ? '' : `  leader ${style.strong(leader)}`;
  const context = `cluster ${status.clusterId}  ${status.dir}`;
  yield* head(style, verdict, `${running} of ${members.length} members running${leads}`, context);
  yield* table(style, members, [
    { header: 'MEMBER', cell: (row) => row.id },
    { header: 'STATE', cell: ({ state, role }) => style.state((state === 'running' && role) || state) },
    { header: 'PID', cell: (row) => row.pid, drop: 3 },
    { header: 'TERM', cell: (row) => row.term },
    { header: 'COMMIT', cell: (row) => row.commitIndex },
    { header: 'APPLIED', cell: (row) => row.appliedIndex },
    { header: 'LAST', cell: (row) => row.lastIndex, drop: 2 },
    { header: 'ADDRESS', cell: (row) => row.address, drop: 1 },
    { header: 'FAULTS', cell: (row) => row.faults.join('; ') || null },
  ]);
  const broken = links.filter((link) => link.fault !== null);
  const whole = isRunning ? `${links.length}, all intact` : null;
  yield* paragraphs(style, [
    ...members.map(({ id, ended }) => [id, ended?.error ? `ended: ${ended.error.message}` : null, style.bad] as const),
    broken.length > 0 ? ['links', linkWords(broken), style.caution] : ['links', whole],
    ['ends', supervisor && `automatically at ${supervisor.endsAt} (supervisor ${supervisor.pid})`],
  ]);
}

/** Writes `n1 x n2 cut` if both directions have the same fault, and otherwise `n1 > n2 stall`. */
function linkWords(broken: readonly LabLinkStatus[]): string {
  const words = broken.map(({ from, to, fault }) => {
    const isBoth = broken.some((link) => link.from === to && link.to === from && link.fault === fault);
    return `${isBoth ? [from, to].sort().join(' x ') : `${from} > ${to}`} ${fault}`;
  });
  return [...new Set(words)].join('; ');
}
