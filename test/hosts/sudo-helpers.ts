// Hosts whose sudo wants a password, and the search for that password.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import { type Bed, type CliOptions, LAPTOP, type Result, type Running, waitFor } from './bed/bed.ts';
import type { Disk } from './bed/disk.ts';
import { readOrEmpty } from './bed/processes.ts';

/** The part of the password that no quoting or escaping changes. */
const PLAIN_PART = randomBytes(9).toString('hex');
export const PASSWORD = ` it's "$(ü€)" \\n %s ${PLAIN_PART} `;
export const PASSWORD_FILE = '/home/sre/sudo password';
export const PROMPT = /Password for sudo[^:]*: /;

export function writePasswordFile(disk: Disk): void {
  disk.write(PASSWORD_FILE, `\ufeff${PASSWORD}\r\n`, { mode: 0o600, owner: 'sre' });
}

export function assertNoPassword(text: string): void {
  assert.ok(!text.includes(PLAIN_PART), `the password is in:\n${text}`);
}

/** Reads the arguments and the environment of all processes again and again. Returns the function that ends that. */
export function watchProcesses(bed: Bed): () => void {
  const seen = new Set<string>();
  const timer = setInterval(() => {
    for (const n of [LAPTOP, ...bed.hosts]) {
      try {
        const proc = bed.path(n, '/proc');
        for (const pid of fs.readdirSync(proc).filter((name) => /^\d+$/.test(name)))
          for (const name of ['cmdline', 'environ']) seen.add(readOrEmpty(`${proc}/${pid}/${name}`));
      } catch {
        // The machine is off.
      }
    }
  }, 200).unref();
  return () => {
    clearInterval(timer);
    assert.ok(
      [...seen].some((words) => words.startsWith('sudo\0-S\0')),
      'no sudo was seen',
    );
    for (const words of seen) assertNoPassword(words);
  };
}

/** The operator's own file must be found, which shows that the search works. */
export async function assertStoredNowhere(bed: Bed): Promise<void> {
  for (const n of bed.hosts) {
    assert.deepEqual(await bed.findText(n, PLAIN_PART), []);
    assertNoPassword(await bed.root(n, 'journalctl --all --no-pager'));
  }
  const found = await bed.findText(LAPTOP, PLAIN_PART);
  assert.deepEqual([...new Set(found.map((file) => file.replace(/^.*(?=\/home\/sre\/)/, '')))], [PASSWORD_FILE]);
}

/** A command on a terminal of the laptop. */
export class Terminal {
  private readonly running: Running;

  constructor(bed: Bed, line: string, { env }: CliOptions = {}) {
    const words = ['script', '-qec', `stty cols 400 rows 50; ${line}`, '/dev/null'];
    this.running = bed.spawnOnLaptop(words, { input: null, credentials: false, env: { TERM: 'xterm', ...env } });
  }

  get screen(): string {
    return stripVTControlCharacters(this.running.stdout).replaceAll('\r', '');
  }

  async answer(question: RegExp, keys: string): Promise<this> {
    await waitFor(String(question), () => this.running.hasEnded || question.test(this.screen), 120_000, 50);
    assert.match(this.screen, question);
    this.running.child.stdin.write(keys);
    return this;
  }

  /** Checks that the password was asked for once and never shown. The screen is returned as `stdout`. */
  async end(): Promise<Result> {
    await waitFor('the end', () => this.running.hasEnded, 240_000).catch(() => assert.fail(this.screen));
    const { code } = await this.running.ended;
    assert.equal(this.screen.split(PROMPT).length, 2, this.screen);
    assertNoPassword(this.running.stdout);
    return { code, stdout: this.screen, stderr: '' };
  }
}

/** Types a line on a terminal, and then the password. */
export async function typeWithPassword(bed: Bed, line: string, options?: CliOptions): Promise<Result> {
  return (await new Terminal(bed, line, options).answer(PROMPT, `${PASSWORD}\r`)).end();
}
