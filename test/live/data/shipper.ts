import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { readCatalog } from '../../../src/engine/workflows/repository/catalog.ts';
import { openRepository } from '../../../src/engine/workflows/repository/open.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { until } from '../../helpers/lab.ts';
import type { Keys, Store } from './stores.ts';

/** The files of the log in a directory: the lasting ones, and then the recent ones. */
export function listLogFiles(repo: string): string[] {
  const names = fs.readdirSync(repo, { recursive: true, encoding: 'utf8' }).sort();
  return names.filter((name) => /\.t?gz(?:\.age)?$/.test(name)).map((name) => path.join(repo, name));
}

/** A `snapshot follow` that runs beside the test, and ends by itself if the test forgets it. */
export class RunningShipper extends RunningCli {
  constructor(
    private readonly store: Pick<Store, 'directories' | 'words' | 'appliedIndex'>,
    private readonly repo: string,
    private readonly options: { member?: number; words?: string[]; env?: Keys; interval?: string } = {},
  ) {
    const { member = 0, words = [], env, interval = '200ms' } = options;
    const flags = ['--repo', repo, '--interval', interval, '--timeout', '10m', '--verbose', '--json'];
    super(['snapshot', 'follow', store.directories[member]!, ...flags, ...store.words, ...words], env);
  }

  /** Waits for the first event of one of these kinds. */
  event(...kinds: string[]): Promise<any> {
    return this.until(kinds.join(' or '), async () => this.rows<any>().find(({ event }) => kinds.includes(event)));
  }

  /** Waits until the repository holds everything that the cluster has applied by now. */
  async catchUp(): Promise<void> {
    const [index, objects] = [await this.store.appliedIndex(), await openRepository(this.repo, this.options.env)];
    await this.until(
      `entry ${index}`,
      async () => ((await readCatalog(objects)).timelines[0]?.ranges[0]?.to.index ?? 0) >= index,
    );
  }

  async end(): Promise<void> {
    this.kill();
    await this.ended;
  }

  private async until<T>(what: string, find: () => Promise<T>): Promise<T> {
    await until(what, async () => this.child.exitCode !== null || find(), 60_000).catch(() => null);
    return (await find()) || assert.fail(`no ${what}: ${this.stdout.slice(-1500)} ${this.stderr}`);
  }
}
