import type { ReportPage } from '../model/report-page.ts';
import { type Markup, markup, NOTHING } from './markup.ts';
import { keyFactWords, limitWords, objectiveTitle, objectiveValue } from './words.ts';

interface TestCase {
  name: string;
  /** Null if it was not run. */
  ok: boolean | null;
  message: string;
  seconds: number;
}

/**
 * Renders a report for a CI server. Checks, objectives and steps become the test cases of three suites, with names that
 * are the same in every run. Anything that was not run is `skipped`, including the objectives of a drill that could not
 * run.
 */
export function renderJunit(page: ReportPage): string {
  const { kind, verdict, title, failure } = page;
  const suites = [
    { name: 'checks', cases: page.checks.map(({ name, ok, detail }) => ({ name, ok, message: detail, seconds: 0 })) },
    { name: 'objectives', cases: objectiveCases(page) },
    { name: 'steps', cases: stepCases(page) },
  ];
  const isGood = verdict === 'PASS' || verdict === 'RECOVERED';
  const hasFailure = suites.some(({ cases }) => cases.some(({ ok }) => ok === false));
  // A run that ended before anything could be judged must not look like a pass.
  if (verdict === 'COULD NOT RUN' || (!isGood && !hasFailure))
    suites.push({
      name: 'verdict',
      cases: [{ name: title, ok: false, message: failure?.text ?? verdict, seconds: 0 }],
    });
  const filled = suites.filter((suite) => suite.cases.length > 0);
  return markup`<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="${kind} ${title}"${counts(filled.flatMap((suite) => suite.cases))}>
${filled.map(({ name, cases }) => renderSuite(page, name, cases))}</testsuites>
`.text;
}

function objectiveCases({ objectives, verdict }: ReportPage): TestCase[] {
  return objectives.map(({ name, ok, measured, limit, isDefault, from, to }) => ({
    name: objectiveTitle(name),
    ok: !ok && measured === null && verdict === 'COULD NOT RUN' ? null : ok,
    message: `measured ${objectiveValue(name, measured)}, limit ${limitWords(objectiveValue(name, limit), isDefault)}, from ${from} to ${to}`,
    seconds: name.endsWith('Ms') && measured !== null ? measured / 1000 : 0,
  }));
}

/**
 * A step is named by its program and verb, and numbered if it repeats, because addresses and ids differ between runs.
 */
function stepCases({ steps }: ReportPage): TestCase[] {
  const times = new Map<string, number>();
  return steps.map(({ command, ok, exit, durationMs }) => {
    const verb = /^\S+(?: [a-z]+){0,2}(?= |$)/.exec(command)?.[0] ?? 'command';
    const time = (times.get(verb) ?? 0) + 1;
    times.set(verb, time);
    const name = time === 1 ? verb : `${verb} (${time})`;
    return { name, ok, message: `exit ${exit}: ${command}`, seconds: durationMs / 1000 };
  });
}

function renderSuite(page: ReportPage, name: string, cases: readonly TestCase[]): Markup {
  const { id, title, verdict, facts, keyFacts } = page;
  const about = keyFacts === undefined ? [] : [...facts, ...keyFacts.map(keyFactWords)];
  const properties = [{ name: 'id', value: id }, { name: 'verdict', value: verdict }, ...about].map(
    (fact) => markup`<property name="${fact.name}" value="${fact.value}"/>`,
  );
  const classname = `${title}.${name}`;
  const rows = cases.map((test) => {
    const place = markup`classname="${classname}" name="${test.name}" time="${test.seconds.toFixed(3)}"`;
    return markup`    <testcase ${place}>${outcome(test)}</testcase>\n`;
  });
  return markup`  <testsuite name="${classname}"${counts(cases)}>
    <properties>${properties}</properties>
${rows}  </testsuite>
`;
}

function outcome({ name, ok, message }: TestCase): Markup {
  if (ok === false) return markup`<failure message="${message}" type="${name}"/>`;
  if (ok === null) return markup`<skipped message="${message}"/>`;
  return message === '' ? NOTHING : markup`<system-out>${message}</system-out>`;
}

function counts(cases: readonly TestCase[]): Markup {
  const of = (result: boolean | null): number => cases.filter(({ ok }) => ok === result).length;
  const seconds = cases.reduce((sum, test) => sum + test.seconds, 0).toFixed(3);
  return markup` tests="${cases.length}" failures="${of(false)}" errors="0" skipped="${of(null)}" time="${seconds}"`;
}
