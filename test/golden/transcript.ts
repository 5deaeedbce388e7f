import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Ran, ROOT, runModule } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { copyTree } from '../helpers/copy-tree.ts';

export const GOLDEN = path.join(ROOT, 'test/testdata/screens');
export const isUpdating = process.env['UPDATE_GOLDEN'] === '1';

const PROGRAM = path.join(import.meta.dirname, 'fixed-machine.mjs');
/** The path of the working directory decides where lines wrap, so it has this length on every machine and ignores TMPDIR. */
const SHOWN_DIRECTORY = '/srv/raft-inspector/golden';
/** The time that the files in the archives of the corpus have. A checkout gives other fixtures the time of the checkout. */
const FILE_TIME = new Date('2026-01-02T03:04:05Z');
const JSON_WIDTH = 160;

/** Runs commands in a private copy of a fixture, and records what they print. */
export class Transcript {
  private readonly directory: string;
  private readonly parts: string[] = [];

  constructor(fixture?: string) {
    const prefix = path.join(fs.realpathSync('/tmp'), 'raft-inspector-');
    const start = prefix.slice(0, SHOWN_DIRECTORY.length - 'XXXXXX'.length);
    this.directory = temporaryDirectory(path.basename(start), path.dirname(start));
    if (fixture === undefined) return;
    copyTree(`${fixture}/.`, this.directory);
    for (const entry of fs.readdirSync(this.directory, { recursive: true, withFileTypes: true })) {
      const file = path.join(entry.parentPath, entry.name);
      fs.chmodSync(file, entry.isDirectory() ? 0o700 : 0o600);
      fs.utimesSync(file, FILE_TIME, FILE_TIME);
    }
  }

  /** The path of a file in the working directory. */
  pathTo(name: string): string {
    return path.join(this.directory, name);
  }

  /** Records the screen of a command. */
  screen(...words: string[]): Ran {
    const ran = this.run(words);
    this.record(words, ran);
    return ran;
  }

  /** Records the JSON of a command. */
  json(...words: string[]): void {
    const ran = this.run([...words, '--json']);
    this.record([...words, '--json'], { ...ran, stdout: `${foldJson(JSON.parse(ran.stdout))}\n` });
  }

  screenAndJson(...words: string[]): void {
    this.screen(...words);
    this.json(...words);
  }

  /** Compares the transcript with its golden file, or rewrites that file under `npm run golden`. */
  check(name: string): void {
    const file = path.join(GOLDEN, `${name}.txt`);
    const text = this.mask(this.parts.join('\n'));
    if (isUpdating) {
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, text);
    }
    const advice = 'If the change is intended, run "npm run golden" and read the diff.';
    assert.ok(fs.existsSync(file), `${path.relative(ROOT, file)} is missing. ${advice}`);
    const golden = fs.readFileSync(file, 'utf8');
    if (text !== golden) assert.fail(`${path.relative(ROOT, file)}:${firstDifference(golden, text)}\n${advice}`);
  }

  remove(): void {
    fs.rmSync(this.directory, { recursive: true, force: true });
  }

  /** Masks the two things that cannot be fixed beforehand: the working directory, and the digests of plans, which cover its path. */
  private mask(text: string): string {
    let masked = text.replaceAll(this.directory, SHOWN_DIRECTORY);
    for (const name of fs.readdirSync(this.directory).filter((file) => /^plan.*\.json$/.test(file))) {
      const { digest } = JSON.parse(fs.readFileSync(this.pathTo(name), 'utf8')) as { digest: string };
      masked = masked.replaceAll(digest, '<digest of the plan>');
    }
    return masked;
  }

  private run(words: readonly string[]): Ran {
    return runModule(PROGRAM, words, { cwd: this.directory });
  }

  /** Records output, which may also have been produced in this process. */
  record(words: readonly string[], { code, stdout, stderr }: Pick<Ran, 'code' | 'stdout' | 'stderr'>): void {
    const errors = stderr === '' ? '' : `--- stderr\n${stderr}`;
    this.parts.push(`$ ${['raft-inspector', ...words].join(' ')}\n${stdout}${errors}--- exit ${code}\n`);
  }
}

/** Indented JSON in which a value that fits on one line takes one line. */
function foldJson(value: unknown, indent = '', key = ''): string {
  const flat = JSON.stringify(value);
  if (typeof value !== 'object' || value === null || indent.length + key.length + flat.length <= JSON_WIDTH)
    return `${indent}${key}${flat}`;
  const isList = Array.isArray(value);
  const lines = Object.entries(value).map(([name, item]) =>
    foldJson(item, `${indent} `, isList ? '' : `${JSON.stringify(name)}: `),
  );
  return `${indent}${key}${isList ? '[' : '{'}\n${lines.join(',\n')}\n${indent}${isList ? ']' : '}'}`;
}

/** The first line that differs, and its command. Mocha's own diff stops after 8 KB, which is usually before the difference. */
function firstDifference(golden: string, actual: string): string {
  const [before, now] = [golden.split('\n'), actual.split('\n')];
  const found = before.findIndex((line, at) => line !== now[at]);
  const at = found === -1 ? before.length : found;
  const command = now.slice(0, at + 1).findLast((line) => line.startsWith('$ raft-inspector'));
  return `${at + 1} differs\n${command}\n- ${before[at] ?? '(end of file)'}\n+ ${now[at] ?? '(end of output)'}`;
}
