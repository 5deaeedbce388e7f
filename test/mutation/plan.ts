// Chooses the tests that are run against one mutant.

export interface TimedTest {
  readonly title: string;
  /** With the hooks that ran before it. */
  readonly ms: number;
}

/** What a run of one test file without a mutant has shown. */
export interface Coverage {
  readonly file: string;
  readonly loadMs: number;
  readonly tests: readonly TimedTest[];
  /** For each mutant, the titles of the tests and suites that reach it. The empty title stands for the whole file. */
  readonly hits: ReadonlyMap<string, readonly string[]>;
}

export interface Step {
  readonly file: string;
  /** Null runs the whole file. */
  readonly titles: readonly string[] | null;
}

export interface Plan {
  readonly steps: readonly Step[];
  readonly expectedMs: number;
  /** How many tests reach the mutant, but do not fit into the time. */
  readonly leftOut: number;
}

const isWithin = (title: string, outer: string): boolean =>
  outer === '' || title === outer || title.startsWith(`${outer} `);

/** Takes the tests that reach a mutant, the fastest first, until they have used up `budgetMs`. */
export function planTrial(id: string, coverage: readonly Coverage[], budgetMs: number): Plan {
  const reaching = coverage.flatMap(({ file, loadMs, tests, hits }) => {
    const own = tests.filter(({ title }) => hits.get(id)?.some((outer) => isWithin(title, outer)));
    return own.map(({ title, ms }) => ({ file, title, ms: ms + loadMs / own.length }));
  });
  const titlesByFile = new Map<string, string[]>();
  let [expectedMs, leftOut] = [0, reaching.length];
  for (const { file, title, ms } of reaching.sort((a, b) => a.ms - b.ms)) {
    if (expectedMs >= budgetMs) break;
    titlesByFile.set(file, [...(titlesByFile.get(file) ?? []), title]);
    expectedMs += ms;
    leftOut -= 1;
  }
  return { steps: [...titlesByFile].map(([file, titles]) => ({ file, titles })), expectedMs, leftOut };
}
