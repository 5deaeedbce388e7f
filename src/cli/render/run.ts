import path from 'node:path';
import { counted, showDuration } from '../../engine/model/measure-words.ts';
import type { HostAction, RunReport } from '../../engine/model/run-report.ts';
import type { RunUndoReport, UndoneHost } from '../../engine/workflows/recover/run/undo.ts';
import { capitals, hang, head, paragraphs, table } from './screen.ts';
import type { Lines, Style } from './style.ts';

const ACTIONS: Readonly<Record<HostAction, string>> = {
  keep: 'nothing',
  start: 'start it',
  recover: 'back up, make a cluster of one',
  restore: 'restore the snapshot here',
  rejoin: 'set its data aside, add it again',
  join: 'add it as a new member',
  missing: 'nothing until it is back',
};

const LABEL_WIDTH = 8;

/** @param decision With a conflict, what the operator can do about it. */
export function runLines(report: RunReport, style: Style, decision?: string): Lines {
  return report.events.length === 0 ? previewLines(report, style, decision) : resultLines(report, style);
}

function* previewLines(report: RunReport, style: Style, decision: string | undefined): Lines {
  const { situation, summary, hosts, source, product, clusterId } = report;
  const isIdle = hosts.every(({ action }) => action === 'keep' || action === 'missing');
  const verdict = situation === 'conflict' || situation === 'healthy' ? situation : isIdle ? 'degraded' : 'preview';
  const subject = verdict === 'preview' ? `${situation} ` : '';
  yield* head(style, capitals(verdict), `${subject}${product} cluster${clusterId === null ? '' : ` ${clusterId}`}`);
  yield* hang(style, '  ', summary);
  yield '';
  yield* table(style, hosts, [
    { header: 'HOST', cell: ({ host }) => host },
    { header: 'FOUND', cell: ({ found }) => found },
    { header: 'WHAT HAPPENS', cell: ({ action }) => ACTIONS[action], when: !isIdle },
  ]);
  const lines = paragraphs(
    style,
    [
      ['Source', source],
      ['Loss', isIdle ? null : lossLines(report), report.loss.verdict === 'none' ? undefined : style.caution],
      ['Note', report.risks, style.caution],
      ['Decide', decision === undefined ? null : `${decision}. Nothing was changed.`, style.bad],
    ],
    LABEL_WIDTH,
  );
  if (lines.length > 0) yield* ['', ...lines];
}

function lossLines({ loss }: RunReport): readonly string[] {
  return loss.lines.length > 0 ? loss.lines : ['None: the majority holds every acknowledged write.'];
}

function* resultLines(report: RunReport, style: Style): Lines {
  const { state, voters, startedAt, servingAt, fullStrengthAt, source, caseDir } = report;
  const after = (time: string): string =>
    showDuration(Math.round((Date.parse(time) - Date.parse(startedAt)) / 100) * 100);
  const times = [
    ...(servingAt === null || source === null ? [] : [`serving after ${after(servingAt)}`]),
    ...(fullStrengthAt === null ? [] : [`full strength after ${after(fullStrengthAt)}`]),
  ];
  const strength = `${voters.healthy} of ${counted(voters.wanted, 'voter')} healthy`;
  yield* head(style, state === 'done' ? 'DONE' : 'PARTLY DONE', strength, times.join(', '));
  const isShort = state !== 'done' && report.hosts.every(({ action }) => action !== 'missing');
  const shortage = 'Name a host for each missing voter with --host, or give a smaller number with --target-members.';
  yield* paragraphs(
    style,
    [
      ['Source', source],
      ['Loss', lossLines(report), report.loss.verdict === 'none' ? undefined : style.caution],
      ['Note', [...report.risks, ...(isShort ? [shortage] : [])], style.caution],
      ['Report', path.join(caseDir, 'report.html')],
    ],
    LABEL_WIDTH,
  );
}

export function* runUndoLines({ state, caseDir, hosts, mayHaveWrites }: RunUndoReport, style: Style): Lines {
  yield* head(style, capitals(state), `${state === 'preview' ? 'undo ' : ''}the run in ${caseDir}`);
  if (state === 'already-undone') return;
  const describe = ({ isChanged, isStarted }: UndoneHost): string =>
    `${isChanged ? 'old data and settings' : 'unchanged'}, ${isStarted ? 'running' : 'stopped'}`;
  yield* table(style, hosts, [
    { header: 'HOST', cell: ({ host }) => host },
    { header: state === 'preview' ? 'AFTERWARDS' : 'NOW', cell: describe },
  ]);
  const lost = 'Writes that the new cluster has accepted leave with its data, which is set aside on each host.';
  yield* paragraphs(style, [
    ['Loss', state === 'preview' && mayHaveWrites ? lost : null, style.caution],
    ['Set aside', hosts.flatMap(({ host, keptIn }) => keptIn.map((place) => `${host}:${place}`))],
  ]);
}
