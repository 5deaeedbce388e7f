// Measures what the tests reach, and tries one mutant.
import fs from 'node:fs';
import type { Coverage, Plan, Step } from './plan.ts';
import type { Sandbox } from './sandbox.ts';
import { RECORD, SWITCH_FILES } from './switch.ts';

const FILE_TIMEOUT_MS = 900_000;

export interface Outcome {
  readonly isCaught: boolean;
  readonly detail: string;
}

/** @throws {Error} If the file fails without a mutant, because it would then seem to catch all of them. */
export async function measureCoverage(sandbox: Sandbox, file: string): Promise<Coverage> {
  const report = await sandbox.run([{ file, titles: null }], RECORD, FILE_TIMEOUT_MS);
  if (typeof report === 'string') throw new Error(`${file} ends in a ${report} without a mutant`);
  if (report.failure !== null)
    throw new Error(`${file} fails without a mutant: ${report.failure.title ?? 'setup'}: ${report.failure.message}`);
  const hits = new Map<string, string[]>();
  for (const line of new Set(fs.readFileSync(sandbox.pathTo(SWITCH_FILES.hits), 'utf8').split('\n').slice(0, -1))) {
    const [id, title] = JSON.parse(line) as [string, string];
    hits.set(id, [...(hits.get(id) ?? []), title]);
  }
  return { file, loadMs: report.loadMs, tests: report.tests, hits };
}

export class Trials {
  private readonly passes = new Map<string, boolean>();

  constructor(private readonly sandbox: Sandbox) {}

  async run(id: string, plan: Plan): Promise<Outcome> {
    if (plan.steps.length === 0) return { isCaught: false, detail: 'no test reaches it' };
    // A mutant can make a loop endless. The margin is wide, so that a busy machine does not count as a catch.
    const isWhole = plan.steps.some(({ titles }) => titles === null);
    const timeoutMs = isWhole ? FILE_TIMEOUT_MS : 20_000 + 5 * plan.expectedMs;
    const report = await this.sandbox.run(plan.steps, id, timeoutMs);
    if (typeof report === 'string') return { isCaught: true, detail: report };
    if (report.failure === null)
      return { isCaught: false, detail: `tests: ${report.tests.length} passed, ${plan.leftOut} left out` };

    const { file, title, isConfirmed = false } = report.failure;
    const { titles } = plan.steps.find((step) => step.file === file)!;
    // A failure counts only if the test passes without the mutant. The coverage has shown that for a whole file.
    if (isConfirmed || titles === null) return { isCaught: true, detail: file };
    if (await this.passesUnchanged({ file, titles: title === null ? titles : [title] }))
      return { isCaught: true, detail: file };
    // The test needs those before it in its file.
    const steps = plan.steps.map((step) => (step.file === file ? { file, titles: null } : step));
    return this.run(id, { ...plan, steps });
  }

  private async passesUnchanged(step: Step): Promise<boolean> {
    const key = JSON.stringify(step);
    if (!this.passes.has(key)) {
      const report = await this.sandbox.run([step], '', FILE_TIMEOUT_MS);
      this.passes.set(key, typeof report !== 'string' && report.failure === null);
    }
    return this.passes.get(key)!;
  }
}
