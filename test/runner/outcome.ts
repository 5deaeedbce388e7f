// What became of tests, and the closing lines that say so.

export interface TestResult {
  readonly file: string;
  readonly title: string;
  readonly state: 'passed' | 'failed' | 'skipped';
  readonly ms: number;
  /** Why the test failed or was skipped. */
  readonly reason: string;
  /** The test was skipped for the lack of something that `.ci/run` installs. */
  readonly lacksProgram?: boolean;
}

/** A line that test/helpers/skip-without.ts writes. The title is that of a test, or of a suite whose hook skipped. */
export type Skip = Required<Pick<TestResult, 'file' | 'title' | 'reason' | 'lacksProgram'>>;

export function withSkipReasons(tests: readonly TestResult[], skips: readonly Skip[]): TestResult[] {
  const narrowestFirst = skips.toSorted((a, b) => b.title.length - a.title.length);
  return tests.map((test) => {
    if (test.state !== 'skipped') return test;
    const skip = narrowestFirst.find(({ file, title }) => file === test.file && test.title.startsWith(title));
    return { ...test, reason: skip?.reason ?? 'no reason was given', lacksProgram: skip?.lacksProgram ?? false };
  });
}

const inState = (tests: readonly TestResult[], state: TestResult['state']): TestResult[] =>
  tests.filter((test) => test.state === state);

export function hasFailed(tests: readonly TestResult[]): boolean {
  return inState(tests, 'failed').length > 0;
}

/** Whether any of these tests was carried out, and none lacked a program. */
export function hasRun(tests: readonly TestResult[]): boolean {
  return tests.some(({ state }) => state !== 'skipped') && !tests.some((test) => test.lacksProgram);
}

export function renderCounts(tests: readonly TestResult[]): string {
  const skipped = inState(tests, 'skipped').length;
  const counts = `${inState(tests, 'passed').length} passed, ${inState(tests, 'failed').length} failed`;
  return skipped > 0 ? `${counts}, ${skipped} skipped` : counts;
}

/** Skips by reason, then failures, then the counts, because many CI systems show only the end of a long log. */
export function renderOutcome(tests: readonly TestResult[]): string {
  const skipped = inState(tests, 'skipped');
  const skips = [...new Set(skipped.map(({ reason }) => reason))].flatMap((reason) => {
    const files = skipped.filter((test) => test.reason === reason).map(({ file }) => file);
    const places = [...new Set(files)].map((file) => `  ${files.filter((each) => each === file).length} in ${file}`);
    return [`Skipped: ${reason}`, ...places];
  });
  const failures = inState(tests, 'failed').map(({ file, title, reason }) => `Failed in ${file}: ${title}: ${reason}`);
  return [...skips, ...failures, renderCounts(tests)].join('\n');
}
