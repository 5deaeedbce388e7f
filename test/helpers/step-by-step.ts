import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Ran } from './cli.ts';
import { argumentsOf, findVerdict, type PageCommand, parseCommands, readPage } from './manual.ts';

export const STEP_BY_STEP = 'docs/reference/step-by-step.md';

export interface Step extends PageCommand {
  /** Such as `recover pick`. */
  readonly name: string;
  /** Everything after `raft-inspector`. */
  readonly words: readonly string[];
}

/** Commands that test/live/step-by-step.test.ts does not run, with the reason. */
export const NOT_RUN: Readonly<Record<string, string>> = {
  'drill run': 'Its verdict depends on the speed of the machine. test/lab/drills.test.ts runs the same recovery.',
};

export function readStepByStep(): Step[] {
  return parseCommands(readPage(STEP_BY_STEP)).flatMap((command) => {
    const words = argumentsOf(command.line);
    return words === null ? [] : [{ ...command, name: words.slice(0, 2).join(' '), words }];
  });
}

/** The verdicts of the steps that the page shows without a screen. */
const VERDICTS: Readonly<Record<string, string>> = {
  'recover pick': 'SOURCE',
  'recover plan': 'PLAN',
  'recover rehearse': 'PASSED',
  'recover apply': 'PREVIEW',
  'recover apply --execute': 'APPLIED',
  'recover verify': 'VERIFIED',
};

/** The command succeeded, with the verdict that the page shows or describes. */
export function assertAsShown({ line, name, words, screen }: Step, ran: Ran): void {
  const context = `${line}\n${ran.stdout}${ran.stderr}`;
  assert.equal(ran.code, 0, context);
  const verdict = findVerdict(screen ?? '') ?? VERDICTS[words.includes('--execute') ? `${name} --execute` : name];
  if (verdict !== undefined) assert.equal(findVerdict(ran.stdout), verdict, context);
}

/**
 * Replaces the values of the page's example cluster by those of the test's cluster. The value of `--confirm` comes
 * from the plan in `directory`: the id of the cluster, or of the plan where the store has no cluster id.
 */
export function adaptWords(
  { words }: Step,
  directory: string,
  values: Readonly<Record<string, string>> = {},
): string[] {
  return words.map((word, at) =>
    words[at - 1] === '--confirm' ? readConfirmation(directory) : (values[word] ?? word),
  );
}

function readConfirmation(directory: string): string {
  const caseDirectory = fs.readdirSync(directory).find((name) => name.startsWith('case-')) ?? '';
  const text = fs.readFileSync(path.join(directory, caseDirectory, 'plan.json'), 'utf8');
  const plan = JSON.parse(text) as { planId: string; cluster: { clusterId: string | null } };
  return (plan.cluster.clusterId ?? plan.planId).slice(0, 8);
}
