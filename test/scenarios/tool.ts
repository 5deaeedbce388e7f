import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { type Ran, ROOT } from '../helpers/cli.ts';

const FOREIGN = /^(?:ETCDCTL|CONSUL|NOMAD|VAULT|BAO|RAFT_INSPECTOR|XDG)_|_COLOR$/;

/**
 * Runs command lines of the built tool in one process, as `runCli` does. It does not block, because the test has to
 * read the logs of its servers and answer restart hooks meanwhile.
 */
export class Tool {
  private child: ChildProcess | undefined;

  /** @param home The working and home directory of the commands. */
  constructor(private readonly home: string) {}

  async run(words: readonly string[], variables: Record<string, string>): Promise<Ran> {
    const file = path.join(this.home, '.answer');
    const host = [path.join(ROOT, 'test/helpers/cli-host.mjs'), file, path.join(ROOT, 'dist/cli/main.js')];
    const child = (this.child ??= spawn(process.execPath, host, {
      stdio: ['ignore', 'ignore', 'inherit', 'pipe', 'pipe'],
    }));
    const [requests, answers] = [child.stdio[3] as Writable, child.stdio[4] as Readable];
    const inherited = Object.entries(process.env).filter(([name]) => !FOREIGN.test(name));
    const env = { ...Object.fromEntries(inherited), HOME: this.home, ...variables };
    await new Promise<void>((resolve, reject) => {
      const fail = (): void => reject(new Error(`the tool ended without an answer to ${words.join(' ')}`));
      answers.once('close', fail).once('data', () => {
        answers.off('close', fail);
        resolve();
      });
      requests.write(`${JSON.stringify({ words, env, cwd: this.home })}\n`);
    });
    const { hasEnded, ...ran } = JSON.parse(fs.readFileSync(file, 'utf8')) as Ran & { hasEnded: boolean };
    if (hasEnded) this.child = undefined;
    return ran;
  }

  end(): void {
    this.child?.kill('SIGKILL');
  }
}
