import assert from 'node:assert/strict';
import type { LiveCluster } from '../../src/engine/live/cluster.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { productNamed } from '../../src/engine/products/index.ts';
import type { LabStatus } from '../../src/engine/workflows/lab/orders.ts';
import { RunningCli } from './cli-process.ts';
import { cli, type Ran, TestLab, until } from './lab.ts';
import { ensureBuilt } from './cli.ts';

/** A practice cluster for the tests of one file, and the commands that watch it. */
export class WatchedLab {
  private up: TestLab | null = null;
  private readonly watches: RunningCli[] = [];

  get lab(): TestLab {
    assert.ok(this.up !== null, 'the lab is not up');
    return this.up;
  }

  async start(): Promise<void> {
    ensureBuilt();
    // Calm: a machine that is busy with other tests must not make elections of its own.
    this.up = await TestLab.up(3, '--timing', 'calm');
  }

  watching(...words: string[]): RunningCli {
    const watch = new RunningCli([...words, '--lab', this.lab.dir]);
    this.watches.push(watch);
    return watch;
  }

  async end(): Promise<void> {
    for (const watch of this.watches) watch.kill();
    await this.up?.end();
  }
}

/** Runs with `--lab` and `--json`, and holds it to its exit code. */
export async function live<T>(lab: TestLab, exit: number, ...words: string[]): Promise<Ran<T>> {
  // A busy machine answers late: only a test that is about time says how long to wait.
  const patience = words.includes('--timeout') ? [] : ['--timeout', words.includes('--execute') ? '5m' : '30s'];
  let ran = await cli<T>(...words, ...patience, '--lab', lab.dir, '--json');
  // Exit 6 says that nothing happened: members that were too busy to answer are asked again.
  for (let again = 0; ran.code === 6 && exit !== 6 && again < 5; again += 1)
    ran = await cli<T>(...words, ...patience, '--lab', lab.dir, '--json');
  assert.equal(
    ran.code,
    exit,
    `${words.join(' ')}: ${ran.stdout.replaceAll(/\s+/g, ' ').slice(0, 3000)} ${ran.stderr}`,
  );
  assert.equal(ran.envelope.exit.code, exit);
  return ran;
}

export const ruleOf = (ran: Ran): string | undefined => (ran.envelope.error as { rule?: string } | undefined)?.rule;

export async function list(lab: TestLab, exit = 0): Promise<MemberList> {
  return (await live<MemberList>(lab, exit, 'member', 'list')).envelope.data;
}

export function connect({ connection: { endpoints, clusterId, tls } }: TestLab): Promise<LiveCluster> {
  return productNamed('native').connect({ endpoints, clusterId, tls });
}

/** The leader by the word of the members themselves: those that were removed, or are dead, do not count. */
export async function leaderOf(lab: TestLab): Promise<string> {
  return until(
    'a leader',
    async () =>
      (await cli<{ leader: string | null }>('leader', 'show', '--lab', lab.dir, '--json')).envelope.data?.leader ??
      null,
  );
}

export async function started(lab: TestLab, id: string): Promise<{ address: string }> {
  const status = await lab.order({ kind: 'start', id });
  const found = status.members.find((member) => member.id === id);
  assert.ok(found, `${id} was not started`);
  return found;
}

/** Waits until the members (those that were removed still run, and stay behind) have applied the same and agree on the state. */
export async function settled(lab: TestLab): Promise<LabStatus> {
  const ids = (await list(lab)).members.map((member) => member.id);
  return until('equal members', async () => {
    const status = await lab.status();
    const shown = new Set(
      status.members
        .filter((member) => ids.includes(member.id))
        .map((member) => `${member.state} ${member.appliedIndex} ${member.stateHash}`),
    );
    return shown.size === 1 ? { ...status, members: status.members.filter((member) => ids.includes(member.id)) } : null;
  });
}
