import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { type Envelope, ROOT } from '../helpers/cli.ts';

interface Manifest {
  commands: Record<string, { flags: Record<string, unknown>; args: Record<string, unknown> }>;
}

let manifest: Manifest | undefined;

/** The command that these words begin with, and whether it works on a cluster that its flags have to name. */
export function commandOf(words: readonly string[]): { id: string; needsEndpoint: boolean } {
  const { commands } = (manifest ??= JSON.parse(
    fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8'),
  ) as Manifest);
  const id = [2, 1].map((count) => words.slice(0, count).join(':')).find((each) => each in commands) ?? '';
  const { flags = {}, args = {} } = commands[id] ?? {};
  return { id: id.replace(':', ' '), needsEndpoint: 'lab' in flags && !('plan' in args) };
}

/** After a colon, a command reaches to the end of the sentence. Inside a sentence, it ends with its flags. */
const AFTER_COLON = /(?<=^|: )(?:sudo )?raft-inspector .*?(?=[.,;] |\.?$)/gm;
const IN_SENTENCE =
  /(?<=\w )(?<!sudo )raft-inspector [a-z]+(?: [a-z]+)?(?: --?[a-z-]+(?: [^\s-]\S*?(?=[.,;]?(?:\s|$)))?)*/g;

/** The command lines in an answer: those under `next`, and those in hints and fixes. */
export function adviceIn({ next, findings, error, data }: Envelope<unknown>): string[] {
  const checks = (data as { checks?: { fix?: string }[] } | null)?.checks ?? [];
  const sentences = [error?.hint, ...findings.map(({ fix }) => fix), ...checks.map(({ fix }) => fix)];
  const mentioned = sentences.flatMap((text) => [AFTER_COLON, IN_SENTENCE].flatMap((form) => text?.match(form) ?? []));
  return [...new Set([...next, ...mentioned])];
}

/** The words that a shell makes of a line. */
export function shellWords(line: string): string[] {
  return execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);
}
