import { EXIT } from '../../engine/errors.ts';
import { DELETED_FILES } from '../../engine/model/causes.ts';
import { type Command, command } from '../../engine/model/command.ts';
import { checkStatus, type DoctorCheck, worstFirst } from '../../engine/model/doctor-check.ts';
import type { HostsReport, RemoteHostReport } from '../../engine/workflows/doctor/host/examine-host.ts';
import type { Answer } from '../frame/base-command.ts';
import { checkedAnswer, doctorLines, foldedRows, isQuiet, judgeReport, type Verdict } from './doctor.ts';
import { hang, head } from './screen.ts';
import type { Lines, Style } from './style.ts';
import type { DoctorReport } from '../../engine/workflows/doctor/cluster/examine.ts';
import type { Finding } from '../../engine/model/finding.ts';
import { counted, showList } from '../../engine/model/measure-words.ts';

/** The answer of `doctor host --host`. */
export function hostsAnswer(report: HostsReport, recover: Command): Answer<HostsReport> {
  const answers = report.hosts.map((host) => checkedAnswer(host));
  const places = report.hosts.flatMap(({ place }) => place ?? []);
  return {
    data: { ...report, hosts: answers.map(({ data }) => data) },
    findings: answers.flatMap(({ data, findings }) => findings.map((found) => ({ ...found, member: data.host }))),
    exits: answers.flatMap(({ data, exits }) => (data.fault === null ? exits : [EXIT.unreachable])),
    next: nextAfterHost(
      report.hosts.flatMap(({ checks }) => checks),
      recover,
      places,
    ),
    *screen(style) {
      yield* head(style, ...summarize(report));
      for (const host of report.hosts) yield* ['', ...section(host, style)];
    },
  };
}

/** The failures after which a server has to be started, replaced or recovered. */
const FOR_RECOVERY = ['serving', 'unit', 'data', 'mount', 'membership', 'initial-cluster', 'alarms'];

/** The repairs of the failed checks, or else those of the warnings, or else a closer look at the data. */
export function nextAfterHost(checks: readonly DoctorCheck[], recover: Command, places: readonly string[]): Command[] {
  const failed = checks.filter(({ ok }) => ok === false);
  // Most other repairs end with a restart.
  const rescues = failed.filter(({ cause }) => cause === DELETED_FILES);
  if (rescues.length > 0) return rescues.flatMap(({ fixCommand }) => fixCommand ?? []);
  const fixes = (failed.length > 0 ? failed : checks).flatMap(({ fixCommand }) => fixCommand ?? []);
  if (checks.some(({ name, ok }) => name === 'start' || (ok === false && FOR_RECOVERY.includes(name))))
    return [...fixes, recover];
  return failed.length + fixes.length > 0 || places.length === 0 ? fixes : [command('inspect member', [...places])];
}

/**
 * The answer of `doctor`. Its exit code says whether the cluster works, so a check that fails on a host is a warning
 * among its findings.
 */
export function doctorAnswer(
  report: DoctorReport,
  next: readonly Command[],
  changes: readonly Finding[] = [],
): Answer<DoctorReport> & { readonly verdict: Verdict } {
  const { data, findings, exits } = checkedAnswer(report);
  const hosts = (report.hosts ?? []).map((host) => checkedAnswer(host));
  const ofHosts = hosts.flatMap((host) =>
    host.findings
      .filter(({ severity, rule }) => severity === 'error' || rule === 'doctor-log')
      .map((found) => ({ ...found, severity: 'warn' as const, member: host.data.host })),
  );
  return {
    data: { ...data, ...(hosts.length > 0 && { hosts: hosts.map((host) => host.data) }) },
    verdict: judgeReport(report, changes),
    findings: [...changes, ...findings, ...ofHosts],
    exits,
    next,
    screen: (style) => [...doctorLines(report, next, style, changes), ...hostSections(report.hosts ?? [], style)],
  };
}

/** Without `--verbose`, the hosts on which every check has passed share one line. */
export function hostSections(hosts: readonly RemoteHostReport[], style: Style): string[] {
  const isServing = ({ name }: DoctorCheck): boolean => name === 'serving';
  const well = style.verbose ? [] : hosts.filter(({ checks }) => checks.every(isQuiet) && checks.some(isServing));
  const sections = hosts.flatMap((host) => (well.includes(host) ? [] : ['', ...section(host, style)]));
  if (well.length === 0) return sections;
  const names = showList(well.map(({ host }) => host));
  return [...sections, '', ...hang(style, '', `${style.strong(names)}  no check failed`)];
}

function summarize({ state, hosts }: HostsReport): [verdict: string, object: string] {
  const named = (wanted: string, what: string): string[] => {
    const names = hosts.filter((host) => host.state === wanted).map(({ host }) => host);
    return names.length === 0 ? [] : [`${what} ${names.join(', ')}`];
  };
  const troubles = [...named('ill', 'checks failed on'), ...named('unverified', 'could not check')];
  if (state !== 'well') return [state === 'ill' ? 'UNHEALTHY' : 'UNVERIFIED', troubles.join('; ')];
  const hasWarning = hosts.some(({ checks }) => checks.some((check) => checkStatus(check) === 'warning'));
  return [hasWarning ? 'WARNING' : 'HEALTHY', `no check failed on ${counted(hosts.length, 'host')}`];
}

function* section(report: RemoteHostReport, style: Style): Lines {
  const { host, kind, dataDir, pid, checks } = report;
  const [first] = checks;
  if (first?.name === 'host') {
    yield `${style.strong(host)}  ${style.bad('not checked')}`;
    yield* hang(style, '  ', first.detail);
    yield* hang(style, '  ', style.dim(first.fix ?? ''));
    return;
  }
  // The process in a container is not known by its pid.
  const state = checks.some(({ name }) => name === 'serving') ? 'running' : 'not running';
  const process = kind === null ? [] : pid === null ? state : `pid ${pid}`;
  yield [style.strong(host), report.fork ?? kind ?? [], dataDir ?? [], process].flat().join('  ');
  yield* foldedRows(worstFirst(checks), style);
}
