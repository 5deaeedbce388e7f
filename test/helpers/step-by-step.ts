import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Ran, ROOT } from './cli.ts';

export interface PageCommand {
  /** The second-level heading above the command. */
  readonly section: string;
  /** Such as `recover pick`. */
  readonly name: string;
  /** Everything after `raft-inspector`. */
  readonly words: readonly string[];
  /** The output that the page shows for it. Empty if it shows none. */
  readonly output: string;
}

/** Commands that test/live/step-by-step.test.ts does not run, with the reason. */
export const NOT_RUN: Readonly<Record<string, string>> = {
  'drill run': 'Its verdict depends on the speed of the machine. test/lab/drills.test.ts runs the same recovery.',
};

/** Every command that a page tells the reader to type: after a prompt, in a `sh` block, or inline in the text. */
export function parseCommands(page: string): PageCommand[] {
  return page.split(/^## /m).flatMap((text) => {
    const section = text.slice(0, text.indexOf('\n'));
    const commands = /^(?:\$ )?raft-inspector (.+)\n((?:(?!\$ |```|raft-inspector ).*\n)*)|`raft-inspector ([^`]+)`/gm;
    return [...text.matchAll(commands)].map(([, typed, output = '', inline]) => {
      const words = (typed ?? inline ?? '').split(/\s+/);
      return { section, name: words.slice(0, 2).join(' '), words, output };
    });
  });
}

export function readStepByStep(): PageCommand[] {
  return parseCommands(fs.readFileSync(path.join(ROOT, 'docs/step-by-step.md'), 'utf8'));
}

/** The words in capitals that begin the first line of a result, such as `SOURCE` or `APPLIED`. */
function findVerdict(output: string): string | undefined {
  return /^[A-Z]{4,}(?: [A-Z]{2,})*\b/m.exec(output)?.[0];
}

/** The command succeeded, with the verdict that the page shows. */
export function assertAsShown(command: PageCommand, ran: Ran): void {
  const context = `${command.words.join(' ')}\n${ran.stdout}${ran.stderr}`;
  assert.equal(ran.code, 0, context);
  if (command.output !== '') assert.equal(findVerdict(ran.stdout), findVerdict(command.output), context);
}

/**
 * Replaces the values of the page's example cluster by those of the test's cluster. The value of `--confirm` comes
 * from the plan in `directory`: the id of the cluster, or of the plan where the store has no cluster id.
 */
export function adaptWords(
  { words }: PageCommand,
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
