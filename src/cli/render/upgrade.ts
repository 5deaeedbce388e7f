import type { Finding } from '../../engine/model/finding.ts';
import { showList, showDuration, showMoment, showSize, counted } from '../../engine/model/measure-words.ts';
import { describeStopped } from '../../engine/operations/restart/stopped-servers.ts';
import type { Preflight } from '../../engine/live/upgrade-rules.ts';
import { describeSoak } from '../../engine/workflows/upgrade/soak.ts';
import { isPlannedOnHosts, type UpgradePlan } from '../../engine/workflows/upgrade/upgrade-plan.ts';
import type { UpgradeReport } from '../../engine/workflows/upgrade/upgrade-report.ts';
import { obstacleLines } from './obstacles.ts';
import { capitals, checks, findingLines, head, paragraphs, table } from './screen.ts';
import type { Lines, Style } from './style.ts';

const RANDOM_NAME = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;

/** `upgrade plan`: what was looked at, who is restarted when, and until when one can go back. */
export function* upgradePlanLines(
  plan: UpgradePlan,
  { checks: looked }: Pick<Preflight, 'checks'>,
  style: Style,
  warnings: readonly Finding[] = [],
): Lines {
  const context = `${plan.fork ?? plan.kind}  cluster ${plan.clusterId}`;
  yield* head(style, 'PLAN', `${describeVersionChange(plan)}, nothing changed`, context);
  yield* checks(
    style,
    looked.map(({ name, ok, detail }) => ({ ok, detail: `${name}: ${detail}` })),
  );
  const last = plan.members.length - 1;
  const isThere = ({ version }: UpgradePlan['members'][number]): boolean =>
    plan.from !== plan.to && version === plan.to;
  yield* table(style, plan.members, [
    { header: '', cell: (row) => String(plan.members.indexOf(row) + 1) },
    { header: 'MEMBER', cell: (row) => withPodNames(plan, row.name) },
    { header: 'VERSION', cell: (row) => row.version },
    { header: 'ADDRESS', cell: (row) => row.address, drop: 1 },
    {
      header: '',
      cell: (row) => {
        const isLast = plan.members.indexOf(row) === last;
        return `${isLast ? 'leader' : row.role}${isThere(row) ? ', already upgraded' : isLast ? ', last' : ''}`;
      },
    },
  ]);
  yield* paragraphs(style, [
    ['restart', describeRestart(plan, isPlannedOnHosts(plan))],
    ...describeTurn(plan),
    ['rollback', plan.wayBack],
    ['snapshot', describeSnapshot(plan, plan.snapshot, isPlannedOnHosts(plan))],
  ]);
  yield* findingLines(warnings, style);
}

/** `upgrade run`, `status` and `abort`: each member, and whether one can stop or go back now. */
export function* upgradeReportLines(
  report: UpgradeReport,
  plan: UpgradePlan,
  style: Style,
  {
    findings = [],
    isAborting = false,
    hasHosts = false,
  }: { findings?: readonly Finding[]; isAborting?: boolean; hasHosts?: boolean } = {},
): Lines {
  const { state, members, longestGapMs } = report;
  const done = members.filter(({ isDone }) => isDone).length;
  const left = members.length - done;
  const [verdict, object] = describeStanding(report, plan, findings, isAborting);
  yield* head(style, verdict, object, `${plan.fork ?? plan.kind}  cluster ${plan.clusterId}`);
  const isOver = isAborting || state === 'aborted';
  yield* table(style, members, [
    {
      header: '',
      cell: (row) => {
        if (row.isLeftOut === true) return style.caution('left out');
        if (row.isUnverified === true) return style.caution('unverified');
        if (row.fault !== undefined) return style.bad('failed');
        return row.isDone ? style.good('done') : row.isNext && !isOver ? style.caution('next') : '';
      },
    },
    { header: 'MEMBER', cell: (row) => withPodNames(plan, row.name) },
    { header: 'VERSION', cell: (row) => row.version ?? (row.isMember ? 'no answer' : 'not a member') },
    {
      header: 'GAP',
      cell: (row) => (row.gapMs === null ? null : showDuration(row.gapMs)),
      when: longestGapMs !== null,
    },
  ]);
  yield* findingLines(findings, style);
  if (report.forecast !== undefined) yield* obstacleLines(report.forecast, style);
  yield* paragraphs(style, [
    ['now', describeAftermath(report), style.caution],
    ...(left === 0 || isOver ? [] : [['restart', describeRestart(plan, hasHosts)] as const, ...describeTurn(plan)]),
    ['finished', report.changed === false && report.finishedAt !== undefined ? showMoment(report.finishedAt) : null],
    // Where nothing is under way there is nothing to stop.
    [isOver ? 'left as is' : 'pausing', (done === 0 || left === 0) && report.isSafeToStop ? null : report.safeToStop],
    ['rollback', plan.rollBack === undefined ? report.wayBack : null],
    [
      'snapshot',
      report.snapshot !== undefined || state === 'preview'
        ? describeSnapshot(plan, report.snapshot ?? null, hasHosts)
        : null,
    ],
  ]);
}

/** `upgrade run --to` for a cluster that has this version. */
export function* alreadyLines(
  report: UpgradeReport,
  plan: UpgradePlan,
  findings: readonly Finding[],
  style: Style,
): Lines {
  const { members, finishedAt, snapshot } = report;
  const who = members.length === 1 ? 'the only member runs' : `all ${members.length} members run`;
  yield* head(style, 'ALREADY', `${who} ${plan.to}`, `${plan.fork ?? plan.kind}  cluster ${plan.clusterId}`);
  yield* findingLines(findings, style);
  yield* paragraphs(style, [
    ['finished', finishedAt === undefined ? null : showMoment(finishedAt)],
    ['snapshot', snapshot === undefined ? null : describeSnapshot(plan, snapshot, true)],
  ]);
}

function describeStanding(
  report: UpgradeReport,
  plan: UpgradePlan,
  findings: readonly Finding[],
  isAborting: boolean,
): [string, string] {
  const { members, longestGapMs } = report;
  const reached = members.filter(({ isLeftOut }) => isLeftOut !== true);
  const done = reached.filter(({ isDone }) => isDone).length;
  const count = `${done < members.length ? `${done} of ` : done > 1 ? 'all ' : ''}${counted(members.length, 'member')}`;
  if (isAborting) return ['PREVIEW', `end ${describeVersionChange(plan)} at ${count}, nothing changed`];
  const extent = done === reached.length ? 'without a restart' : `for ${counted(reached.length - done, 'member')}`;
  if (report.state === 'preview' && plan.rollBack !== undefined)
    return ['PREVIEW', `${describeVersionChange(plan)} ${extent}, nothing changed`];
  const gap = longestGapMs === null ? '' : `, longest gap ${showDuration(longestGapMs)}`;
  const hasStopped = findings.some(({ rule }) => rule === 'upgrade-stopped');
  return [hasStopped ? 'STOPPED' : showState(report), `${describeVersionChange(plan)}: ${count}${gap}`];
}

function describeTurn(plan: UpgradePlan) {
  const { hookPrepare, checkCommands = [] } = plan;
  return [
    ['prepare', hookPrepare ?? null],
    ['soak', describeSoak(plan)],
    ...checkCommands.map((check) => ['check', check] as const),
  ] as const;
}

function showState({ state, changed }: UpgradeReport): string {
  const isRepeated = changed === false && (state === 'done' || state === 'aborted');
  return capitals(isRepeated ? `already-${state}` : state);
}

/** Says which members do not run after a failure, and who starts them. */
function describeAftermath({ stopped }: UpgradeReport): string | null {
  if (stopped === undefined) return null;
  const own = stopped.find(({ isStartedByRun }) => isStartedByRun);
  const others = stopped.filter((server) => server !== own && server.state !== 'unknown').map(({ name }) => name);
  return [
    describeStopped(stopped),
    ...(own === undefined ? [] : [`The command below continues with the start of ${own.name}.`]),
    ...(others.length === 0 ? [] : [`Bring ${showList(others)} back before you continue; doctor says how.`]),
  ].join(' ');
}

function describeSnapshot(plan: UpgradePlan, snapshot: UpgradePlan['snapshot'], hasHosts: boolean): string | null {
  if (snapshot === null && (plan.from === plan.to || plan.rollBack !== undefined)) return null;
  if (snapshot === null)
    return hasHosts
      ? 'taken before the first stop, and kept on a host'
      : 'none recorded: take one before you begin, and give it as --snapshot <file>';
  const verb = snapshot.fileTime === undefined ? 'taken' : 'age not recorded, file written';
  const taken = snapshot.takenAt === null ? ', age not known' : `, ${verb} ${snapshot.takenAt}`;
  const kept = snapshot.file === plan.snapshot?.file ? '' : ', not encrypted, kept until you remove it';
  return `${snapshot.file}, ${showSize(snapshot.bytes)}${taken}${kept}`;
}

function describeRestart(plan: UpgradePlan, hasHosts: boolean): string {
  const { hookRestart, hookPrepare, from, to, connection, rollBack } = plan;
  if (rollBack?.rebuilds === true)
    return `in ${to} without its data, which is set aside on its host. The member then copies the data of the leader`;
  if (hookRestart !== null || !hasHosts) return hookRestart ?? 'by hand: upgrade run says which member is next';
  if (hookPrepare !== undefined)
    return connection['statefulset'] === undefined ? 'through the service on each host' : 'by replacing each pod';
  if (connection['statefulset'] !== undefined && from !== to)
    return `by replacing each pod. First give the StatefulSet the image of ${to}, for example with helm upgrade`;
  return `through the service on each host${from === to ? '' : `, where ${to} has to be installed first`}`;
}

function describeVersionChange({ from, to, rollBack }: UpgradePlan): string {
  if (rollBack !== undefined) return from === to ? `rollback of the restart in ${to}` : `rollback ${from} -> ${to}`;
  return from === to ? `rolling restart in ${to}` : `${from} -> ${to}`;
}

/** Vault's chart leaves each member a random name, which says nothing to somebody who knows the pods. */
export function withPodNames({ members, connection }: UpgradePlan, text: string): string {
  if (connection['statefulset'] === undefined) return text;
  return members.reduce((shown, { name, address }) => {
    const pod = /^(?:\w+:\/\/)?([a-z][a-z\d-]*-\d+)\./.exec(address)?.[1];
    return pod !== undefined && RANDOM_NAME.test(name) ? shown.replaceAll(name, pod) : shown;
  }, text);
}
