import { worstFirst, type DoctorCheck, checkStatus, overallState } from '../../engine/model/doctor-check.ts';
import type { JoinReport } from '../../engine/workflows/doctor/join/examine-join.ts';
import type { HostReport } from '../../engine/workflows/doctor/host/examine-host.ts';
import type { DoctorReport } from '../../engine/workflows/doctor/cluster/examine.ts';
import { endpointLines } from './endpoints.ts';
import { capitals, hang, head, steps, warningLines } from './screen.ts';
import { type Lines, type Style, padTo } from './style.ts';
import { EXIT } from '../../engine/errors.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import type { Command } from '../../engine/model/command.ts';
import { diagnosisLines } from './diagnosis.ts';
import { counted } from '../../engine/model/measure-words.ts';

/** The first words of the screens of `doctor`, the worst first. */
const VERDICTS = ['UNHEALTHY', 'UNPROTECTED', 'UNVERIFIED', 'WARNING', 'DONE', 'HEALTHY', 'PROTECTED'] as const;
export type Verdict = (typeof VERDICTS)[number];

export function isWorse(verdict: Verdict, other: Verdict): boolean {
  return VERDICTS.indexOf(verdict) < VERDICTS.indexOf(other);
}

/** @param changes What is said about the changes of other commands. */
export function judgeReport(report: DoctorReport, changes: readonly Finding[] = []): Verdict {
  if (report.diagnosis !== null) return 'UNHEALTHY';
  const hasFailedHost = report.hosts?.some(({ checks }) => checks.some(({ ok }) => ok === false)) === true;
  return report.state === 'well' && (hasFailedHost || changes.length > 0) ? 'WARNING' : healthWord(report);
}

/** The screen of `doctor` up to its hosts: the diagnosis, the checks with the failed ones first, and the steps. */
export function* doctorLines(
  report: DoctorReport,
  next: readonly Command[],
  style: Style,
  changes: readonly Finding[] = [],
): Lines {
  const { diagnosis, hosts = [], unexamined = [] } = report;
  const failed = hosts.flatMap(({ checks }) => checks.filter(({ ok }) => ok === false));
  const summary = [
    verdict(report.checks),
    ...(failed.length === 0 ? [] : [`${failed.length} failed on the hosts`]),
    ...(unexamined.length === 0 ? [] : [`${counted(unexamined.length, 'member')} not examined`]),
  ].join('; ');
  yield* head(
    style,
    judgeReport(report, changes),
    summary,
    `${report.fork ?? report.kind}  cluster ${report.clusterId}`,
  );
  if (changes.length > 0) yield* [...warningLines(changes, style), ''];
  yield* diagnosisLines(diagnosis, next, style);
  if (report.endpoints !== undefined) yield* endpointLines(report.endpoints, style);
  // Without a leader the checks keep their order, because the first failure is the one to fix.
  const hasLeader = report.checks.find(({ name }) => name === 'leader')?.ok !== false;
  yield* foldedRows(hasLeader ? worstFirst(report.checks) : report.checks, style);
  if (report.steps.length > 0)
    yield* steps(
      style,
      report.steps.map(({ title, status }) => ({ id: title, status, detail: '' })),
    );
}

/** The screen of `doctor host`. */
export function* hostLines({ state, kind, dataDir, pid, checks }: HostReport, style: Style): Lines {
  const member = dataDir === null ? 'this host' : `${kind ?? 'member'}  ${dataDir}`;
  yield* head(style, healthWord({ state, checks }), verdict(checks), `${member}${pid === null ? '' : `  pid ${pid}`}`);
  yield* checkRows(worstFirst(checks), style);
}

/** The screen of `doctor join`. */
export function* joinLines({ state, kind, clusterId, name, address, checks }: JoinReport, style: Style): Lines {
  yield* head(style, capitals(state), `${name} at ${address}`, `${kind}  cluster ${clusterId}`);
  yield* checkRows(worstFirst(checks), style);
}

function healthWord({ state, checks }: Pick<DoctorReport, 'state' | 'checks'>): Verdict {
  if (state === 'well') return checks.some(({ ok, fix }) => ok === null && fix !== undefined) ? 'WARNING' : 'HEALTHY';
  return ({ ill: 'UNHEALTHY', unverified: 'UNVERIFIED', done: 'DONE' } as const)[state];
}

function verdict(checks: readonly DoctorCheck[]): string {
  const count = (standing: ReturnType<typeof checkStatus>): number =>
    checks.filter((check) => checkStatus(check) === standing).length;
  const wrong = count('wrong');
  const unread = checks.filter(({ isUnread }) => isUnread === true).length;
  const unknown = checks.filter(
    ({ isUnknown, isUnread }) => isUnknown === true && (wrong > 0 || isUnread !== true),
  ).length;
  return [
    wrong === 0
      ? unread === 0
        ? 'no check failed'
        : `${counted(unread, 'required check')} could not be made`
      : `${wrong} of ${checks.length} checks failed`,
    count('warning') === 0 ? [] : counted(count('warning'), 'warning'),
    unknown === 0 ? [] : `${unknown} not known`,
  ]
    .flat()
    .join(', ');
}

const MARKS = {
  wrong: (style: Style) => style.bad('FAIL'),
  warning: (style: Style) => style.caution('warn'),
  unknown: (style: Style) => style.dim('-'),
  good: (style: Style) => style.good('ok'),
};

/** A row for each check, with its fix below it. */
export function* checkRows(checks: readonly DoctorCheck[], style: Style): Lines {
  const width = Math.max(0, ...checks.map(({ name }) => name.length));
  for (const check of checks) {
    const { name, detail, fix, fixCommand } = check;
    const mark = MARKS[checkStatus(check)](style);
    yield* hang(style, `  ${padTo(mark, 4)}  ${padTo(name, width)}  `, detail);
    if (fix !== undefined)
      yield* hang(style, ' '.repeat(width + 10), fixCommand === undefined ? style.dim(fix) : style.command(fix));
  }
}

/** Whether a check has passed, or has had nothing to judge. */
export function isQuiet(check: DoctorCheck): boolean {
  return check.ok === true || (checkStatus(check) === 'unknown' && check.isUnknown !== true);
}

/**
 * Like `checkRows`, but without `--verbose` the checks that have passed share one line.
 * @param answers The names of those that keep their row, because they tell what was asked.
 */
export function* foldedRows(checks: readonly DoctorCheck[], style: Style, answers: readonly string[] = []): Lines {
  const folded = style.verbose ? [] : checks.filter((check) => isQuiet(check) && !answers.includes(check.name));
  yield* checkRows(
    checks.filter((check) => !folded.includes(check)),
    style,
  );
  const passed = folded.filter(({ ok }) => ok === true).map(({ name }) => name);
  if (passed.length > 0) yield* hang(style, `  ${style.good('ok')}    `, passed.join(', '));
}

/**
 * The data, findings and exit codes of a report. Failed checks become errors, and those that deserve a look become
 * warnings. The data leaves out the fields of the checks that only steer the screen and the next commands.
 */
export function checkedAnswer<Report extends { readonly checks: readonly DoctorCheck[] }>(report: Report) {
  const { checks } = report;
  return {
    data: {
      ...report,
      checks: checks.map(
        ({
          fixCommand: _command,
          hasFurtherSteps: _steps,
          isUnknown: _unknown,
          isAwaited: _awaited,
          cause: _cause,
          brief: _brief,
          ...check
        }) => check,
      ),
    },
    findings: checks
      .filter((check) => check.isUnread === true || ['wrong', 'warning'].includes(checkStatus(check)))
      .map(({ name, ok, detail, fix = '' }) =>
        finding(`doctor-${name}`, ok === false ? 'error' : 'warn', `${name}: ${detail}`, { fix }),
      ),
    exits: overallState(checks) === 'unverified' ? [EXIT.unverifiable] : [],
  };
}
