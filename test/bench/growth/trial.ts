// Runs the commands of one part of the benchmark at one size, and keeps their times.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import readline from 'node:readline';
import { text } from 'node:stream/consumers';
import { addToGroup } from '../../../src/engine/model/collections.ts';
import { type Measured, parseMeasured, TIME } from '../gnu-time.ts';

export interface Part {
  readonly name: string;
  readonly product: string;
  readonly usual: number;
  readonly unit: string;
  readonly work: (size: number, trial: Trial) => Promise<void>;
}

interface RunOptions {
  readonly codes?: readonly number[];
  /** For a command that runs until it is stopped: whether this line of its output ends it. */
  readonly isLast?: (line: string) => boolean;
}

/** The exit codes of a command that has judged what it read, whatever its verdict. */
export const ANY_VERDICT = { codes: [0, 3, 10, 11] };
const LONGEST_SECONDS = 300;

export class Trial {
  /** The commands get no other variables, so they find no profile, cluster or credentials of the user. */
  readonly env: Record<string, string>;
  private readonly runs = new Map<string, Measured[]>();

  constructor(
    readonly root: string,
    readonly settings: { readonly bin: string; readonly roundTripMs: number; readonly restoreRuns: number },
  ) {
    this.env = { PATH: process.env['PATH'] ?? '', HOME: root };
  }

  get titles(): string[] {
    return [...this.runs.keys()];
  }

  at(name: string): string {
    return path.join(this.root, name);
  }

  /** The median time, with the highest memory of any run. */
  median(title: string): Measured | undefined {
    const runs = this.runs.get(title)?.toSorted((a, b) => a.seconds - b.seconds);
    return runs && { ...runs[runs.length >> 1]!, megabytes: Math.max(...runs.map(({ megabytes }) => megabytes)) };
  }

  /** The title holds the words of the command, and after a comma what sets this run apart. `more` are not shown. */
  async measure(title: string, more: readonly string[], options?: RunOptions): Promise<void> {
    addToGroup(this.runs, title, await this.run([...title.split(',')[0]!.split(' '), ...more], options));
  }

  async run(words: readonly string[], { codes = [0], isLast }: RunOptions = {}): Promise<Measured> {
    // Without --foreground, timeout would pass its signal on to GNU time too.
    const limit = ['timeout', '--foreground', String(LONGEST_SECONDS)];
    const [program, ...rest] = [...TIME, ...limit, process.execPath, this.settings.bin, ...words];
    const child = spawn(program, rest, { cwd: this.root, env: this.env, stdio: ['ignore', 'pipe', 'pipe'] });
    let tail: Buffer = Buffer.alloc(0);
    child.stdout.on('data', (chunk: Buffer) => (tail = chunk));
    const lines = isLast && readline.createInterface(child.stdout);
    lines?.on('line', function stopAtLast(line) {
      if (!isLast?.(line)) return;
      lines.off('line', stopAtLast);
      process.kill(Number(fs.readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8')));
    });
    const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'close')]);
    assert.ok(codes.includes(code), `${words.join(' ')} ended with ${code}: ${tail.toString().slice(-1500)}${stderr}`);
    return parseMeasured(stderr);
  }
}
