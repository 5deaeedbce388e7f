import { EXIT } from '../../engine/errors.ts';
import { command } from '../../engine/model/command.ts';
import { counted } from '../../engine/report/words.ts';
import { checkStatus, worstFirst } from '../../engine/model/doctor-check.ts';
import type { HostsReport, RemoteHostReport } from '../../engine/workflows/doctor/host/examine-remote.ts';
import type { Answer } from '../frame/base-command.ts';
import { checkedAnswer, checkRows } from './doctor.ts';
import { hang, head } from './screen.ts';
import type { Lines, Style } from './style.ts';

/** The answer of `doctor host --host`. Only with `isVerbose` does the screen give a row to each check that passed. */
export function hostsAnswer(report: HostsReport, isVerbose: boolean): Answer<HostsReport> {
  const answers = report.hosts.map((host) => checkedAnswer(host));
  const fixes = report.hosts.flatMap(({ checks }) =>
    checks.flatMap(({ ok, fixCommand }) => (ok === false ? (fixCommand ?? []) : [])),
  );
  const places = report.hosts.flatMap(({ place }) => place ?? []);
  return {
    data: { ...report, hosts: answers.map(({ data }) => data) },
    findings: answers.flatMap(({ data, findings }) => findings.map((found) => ({ ...found, member: data.host }))),
    exits: answers.flatMap(({ data, exits }) => (data.fault === null ? exits : [EXIT.unreachable])),
    next: report.state === 'ill' || places.length === 0 ? fixes : [command('inspect member', places)],
    *screen(style) {
      yield* head(style, ...summarize(report));
      for (const host of report.hosts) yield* ['', ...section(host, isVerbose, style)];
    },
  };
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

function* section(report: RemoteHostReport, isVerbose: boolean, style: Style): Lines {
  const { host, kind, dataDir, pid, checks } = report;
  const [first] = checks;
  if (first?.name === 'host') {
    yield `${style.strong(host)}  ${style.bad('not checked')}`;
    yield* hang(style, '  ', first.detail);
    yield* hang(style, '  ', style.dim(first.fix ?? ''));
    return;
  }
  const process = kind === null ? [] : pid === null ? 'not running' : `pid ${pid}`;
  yield [style.strong(host), kind ?? [], dataDir ?? [], process].flat().join('  ');
  const passed = isVerbose ? [] : checks.filter(({ ok }) => ok === true);
  yield* checkRows(worstFirst(checks.filter((check) => !passed.includes(check))), style);
  if (passed.length > 0) yield* hang(style, `  ${style.good('ok')}    `, passed.map(({ name }) => name).join(', '));
}
