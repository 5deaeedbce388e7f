import path from 'node:path';
import { formatCommand } from '../../engine/model/command.ts';
import { asSentence, counted, showDuration, showList } from '../../engine/model/measure-words.ts';
import type { HostAction, RunReport } from '../../engine/model/run-report.ts';
import { undoRunCommand } from '../../engine/workflows/recover/run/run-case.ts';
import type { RunUndoReport, UndoneHost } from '../../engine/workflows/recover/run/undo.ts';
import { salvageParagraphs } from './salvage.ts';
import { capitals, hang, head, type Paragraph, paragraphs, table, unwrapped } from './screen.ts';
import type { Lines, Style } from './style.ts';

const ACTIONS: Readonly<Record<HostAction, string>> = {
  keep: 'nothing',
  start: 'start it',
  wait: 'wait until it is a healthy voter',
  recover: 'back up, make a cluster of one',
  restore: 'restore the snapshot here',
  rejoin: 'set its data aside, add it again',
  join: 'add it as a new member',
  missing: 'nothing until it is back',
};

const EDITS_STAY = 'The run makes the edits that prove necessary, and they stay.';

const NO_CLUSTER_ID = 'The data has no cluster id. The word after --confirm stands for it, and chooses no host.';

const SHOWN_KEYS = 20;
const LABEL_WIDTH = 8;
const labelled = (style: Style, ...row: Paragraph): string[] => paragraphs(style, [row], LABEL_WIDTH);

/** @param decision With a conflict or an unproven source, what the operator can do about it. */
export function runLines(report: RunReport, style: Style, decision?: string): Lines {
  return report.events.length === 0 ? previewLines(report, style, decision) : resultLines(report, style, decision);
}

function* previewLines(report: RunReport, style: Style, decision: string | undefined): Lines {
  const { situation, summary, hosts, source, obstacles = [] } = report;
  const isLeftToOperator = (report.installer?.steps.length ?? 0) > 0;
  const isIdle = hosts.every(({ action }) => action === 'keep' || action === 'missing');
  const isRebuild = situation === 'recover' || situation === 'restore';
  yield* previewHead(report, isIdle, style);
  yield* hang(style, '  ', summary);
  yield '';
  yield* table(style, hosts, [
    { header: 'HOST', cell: ({ host }) => host },
    { header: 'FOUND', cell: ({ found }) => found },
    { header: 'WHAT HAPPENS', cell: ({ action }) => ACTIONS[action], when: !isIdle },
  ]);
  const edits = (report.edits ?? []).map(({ host, file, settings }) => `${host}:${file} (${settings.join(', ')})`);
  const lines = [
    ...labelled(style, 'Source', source),
    ...(isIdle && situation !== 'conflict' ? [] : lossLines(report, style)),
    ...salvageLines(report, style),
    ...labelled(style, 'Values', report.owedCheck ?? null, style.bad),
    ...labelled(style, 'Edits', edits.length === 0 ? null : [...edits, EDITS_STAY]),
    ...noteLines(report.risks, style),
    ...(isIdle ? missingPodLines(report, style) : []),
    ...storedValueLines(report, style),
    ...labelled(
      style,
      'Confirm',
      isRebuild && hosts.some(({ host }) => host === report.confirm) ? NO_CLUSTER_ID : null,
    ),
    ...labelled(style, 'Decide', decision === undefined ? null : `${decision}. Nothing was changed.`, style.bad),
    ...labelled(style, 'Blocked', isLeftToOperator ? null : obstacleLines(obstacles), style.bad),
  ];
  if (lines.length > 0) yield* ['', ...lines];
  yield* installerLines(report, style);
}

function* previewHead(report: RunReport, isIdle: boolean, style: Style): Lines {
  const { situation, fork: product = report.product, clusterId } = report;
  if (report.changed === false && report.state === 'done')
    return yield* head(style, 'ALREADY HEALTHY', `${product} cluster${clusterId === null ? '' : ` ${clusterId}`}`);
  const isSettled = situation === 'conflict' || (situation === 'healthy' && report.unevenBlocks === undefined);
  if (report.owedCheck !== undefined && situation === 'healthy')
    return yield* head(style, 'PARTLY DONE', `${product} cluster${clusterId === null ? '' : ` ${clusterId}`}`);
  const verdict = isSettled ? situation : isIdle ? 'degraded' : 'preview';
  const subject = verdict === 'preview' ? `${situation} ` : '';
  yield* head(style, capitals(verdict), `${subject}${product} cluster${clusterId === null ? '' : ` ${clusterId}`}`);
}

function* installerLines({ installer }: RunReport, style: Style): Lines {
  if (installer === undefined) return;
  const { title, steps } = installer;
  const then = steps.length === 0 ? '' : ' Take these steps from this machine, and stop if one of them fails:';
  yield* ['', ...hang(style, '  ', `${title} manages this cluster, so this tool changes nothing.${then}`)];
  for (const [at, { host, text, command }] of steps.entries()) {
    yield* hang(style, `  ${String(at + 1).padStart(2)}  `, host === null ? text : `${host}: ${text}`);
    if (command !== null) yield `        ${style.command(command)}`;
  }
}

/** The first obstacle follows as the error of the command. */
function obstacleLines(obstacles: NonNullable<RunReport['obstacles']>): string[] {
  if (obstacles.length < 2) return obstacles.map(() => 'Nothing was changed. The run cannot begin, for this reason:');
  const each = obstacles.map(({ message, hint }, at) => `${at + 1}. ${message}. ${hint}.`);
  return [`Nothing was changed. The run cannot begin, for ${obstacles.length} reasons:`, ...each];
}

function noteLines(notes: readonly string[], style: Style): string[] {
  return notes.flatMap((note, at) => labelled(style, at === 0 ? 'Note' : '', note, style.caution));
}

function missingPodLines({ missingPods = [] }: RunReport, style: Style): string[] {
  const commands = missingPods.flatMap((pod) => pod.commands);
  if (commands.length === 0) return [];
  const advice =
    `Run the same command again when ${showList(missingPods.map(({ pod }) => pod))} can be reached. If a node is permanently lost, ` +
    'make sure that it is off, and first run the command below for its pod. That keeps the old volume, and gives the pod an empty one.';
  return [...labelled(style, 'Pods', advice, style.caution), ...labelled(unwrapped(style), '', commands)];
}

export function storedValueLines({ storedValues }: Pick<RunReport, 'storedValues'>, style: Style): string[] {
  if (storedValues == null) return [];
  return [
    ...labelled(style, 'Copy', `${storedValues.sentence} This removes them:`, style.caution),
    ...labelled(unwrapped(style), '', storedValues.removeCommand),
  ];
}

/** Says which servers are stopped after a step has failed. */
export function* standingLines(report: RunReport, style: Style): Lines {
  const { serversNow = [] } = report;
  const which = (isRunning: boolean | null): string | null =>
    showList(serversNow.filter((server) => server.isRunning === isRunning).map(({ host }) => host)) || null;
  const [stopped, running, unknown] = [which(false), which(true), which(null)];
  const sentences = [
    stopped && `The server is stopped on ${stopped}.`,
    ...serversNow.map(({ host, stoppedUnits }) =>
      stoppedUnits.length === 0 ? null : `On ${host}, this has also stopped ${showList(stoppedUnits)}.`,
    ),
    running && `The server is running on ${running}.`,
    unknown && `It is not known whether the server runs on ${unknown}.`,
  ].filter((sentence) => sentence !== null);
  if (sentences.length > 0)
    yield* ['', ...labelled(style, 'Now', sentences.join(' '), style.caution), ...storedValueLines(report, style), ''];
}

function lossLines({ loss, givenUp = [] }: RunReport, style: Style): string[] {
  const isProven = loss.verdict === 'none';
  const lines =
    loss.lines.length === 0 && isProven ? ['None: the cluster keeps every write that these hosts hold.'] : loss.lines;
  return lines.flatMap((line, at) => {
    const isCommand = givenUp.some(({ listCommand }) => listCommand === line);
    return labelled(
      isCommand ? unwrapped(style) : style,
      at === 0 ? 'Loss' : '',
      line,
      isProven ? undefined : style.caution,
    );
  });
}

/** The command has already hidden the keys, if it was asked to. */
function salvageLines({ salvage }: RunReport, style: Style): string[] {
  return salvageParagraphs(salvage, style, 'values').flatMap((row) => labelled(style, ...row));
}

function sourceCheckLines({ sourceCheck }: RunReport, style: Style, decision: string | undefined): string[] {
  if (sourceCheck === undefined) return [];
  const { host, verdict, reason, keys } = sourceCheck;
  const more = keys.length > SHOWN_KEYS ? [`and more, which --json lists`] : [];
  const isUnknown = verdict === 'unknown';
  const problem = isUnknown
    ? `The values of ${host} were not compared with its log: ${reason}.`
    : asSentence(reason, []);
  const [advice = null, ...commands] = decision?.split('\n') ?? [];
  return [
    ...labelled(style, isUnknown ? 'Unknown' : 'Damage', problem, style.bad),
    ...labelled(unwrapped(style), 'Keys', [...keys.slice(0, SHOWN_KEYS), ...more]),
    ...labelled(style, 'Decide', advice, style.bad),
    ...labelled(unwrapped(style), '', commands),
  ];
}

function* resultLines(report: RunReport, style: Style, decision: string | undefined): Lines {
  const { state, voters, startedAt, servingAt, fullStrengthAt, source, caseDir } = report;
  const after = (time: string): string =>
    showDuration(Math.round((Date.parse(time) - Date.parse(startedAt)) / 100) * 100);
  const times = [
    ...(servingAt === null || source === null ? [] : [`serving after ${after(servingAt)}`]),
    ...(fullStrengthAt === null ? [] : [`full strength after ${after(fullStrengthAt)}`]),
  ];
  const strength = `${voters.healthy} of ${counted(voters.wanted, 'voter')} healthy`;
  const done = report.changed === false ? 'ALREADY DONE' : 'DONE';
  yield* head(style, state === 'done' ? done : 'PARTLY DONE', strength, times.join(', '));
  const isShort =
    state !== 'done' &&
    (report.sourceCheck === undefined || voters.healthy < voters.wanted) &&
    report.hosts.every(({ action }) => action !== 'missing');
  const shortage = 'Name a host for each missing voter with --host, or give a smaller number with --target-members.';
  yield* labelled(style, 'Source', source);
  yield* lossLines(report, style);
  yield* salvageLines(report, style);
  yield* noteLines([...report.risks, ...(isShort ? [shortage] : [])], style);
  yield* missingPodLines(report, style);
  yield* storedValueLines(report, style);
  yield* sourceCheckLines(report, style, decision);
  yield* labelled(style, 'Report', path.join(caseDir, 'report.html'));
  if (report.situation === 'recover' || report.situation === 'restore')
    yield* labelled(unwrapped(style), 'To undo', formatCommand(undoRunCommand(caseDir)));
}

export function* runUndoLines(report: RunUndoReport, style: Style): Lines {
  const { state, caseDir, hosts, mayHaveWrites } = report;
  yield* head(style, capitals(state), `${state === 'preview' ? 'undo ' : ''}the run in ${caseDir}`);
  if (state === 'already-undone') return;
  const describe = ({ isChanged, isStarted, isSupervised }: UndoneHost): string =>
    `${isChanged ? 'old data and settings' : 'unchanged'}, ${isStarted ? 'running' : isSupervised ? 'left to Kubernetes to start' : 'stopped'}`;
  yield* table(style, hosts, [
    { header: 'HOST', cell: ({ host }) => host },
    { header: state === 'preview' ? 'AFTERWARDS' : 'NOW', cell: describe },
  ]);
  const lost =
    'The undo takes back all writes that the new cluster has accepted. They remain only in the data that is set ' +
    'aside on each host. To accept this, add --override data-moved-on.';
  yield* paragraphs(style, [
    ['Loss', state === 'preview' && mayHaveWrites ? lost : null, style.caution],
    ['Set aside', hosts.flatMap(({ host, keptIn }) => keptIn.map((place) => `${host}:${place}`))],
    ['Blocks', describeUnblocking(report)],
    ['Old pods', describeUnfencing(report)],
    ['Sealed', describeSealed(report), style.caution],
  ]);
}

function describeSealed({ state, sealed }: RunUndoReport): string | null {
  if (sealed === undefined) return null;
  const how = 'recover run on the same hosts prints the commands';
  return `${showList(sealed)} ${state === 'preview' ? 'will start' : 'started'} sealed. Without auto-unseal, the cluster serves only after it has got the unseal keys of the old data: ${how}.`;
}

function describeUnfencing({ state, unfences }: RunUndoReport): string | null {
  if (unfences === undefined) return null;
  const change = `The stop mark ${state === 'preview' ? 'is' : 'was'} taken off ${showList(unfences)}.`;
  return `${change} When a node returns, its pod starts on the old data.`;
}

function describeUnblocking({ state, unblocks, hosts }: RunUndoReport): string[] {
  if (state === 'preview' && unblocks.length > 0)
    return [`These hosts stop treating ${showList(unblocks)} as old voters, and lift their blocks.`];
  return hosts.flatMap(({ host, unblocked }) =>
    unblocked.length === 0 ? [] : [`${host} no longer blocks ${showList(unblocked, 'or')}.`],
  );
}
