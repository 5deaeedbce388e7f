import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import type { Envelope } from '../helpers/cli.ts';
import {
  type KubernetesBed,
  type ProductName,
  type Running,
  waitFor,
  type Workload,
  type WorkloadOptions,
} from './bed/bed.ts';

export type Answer<Data = RunReport> = Envelope<Data> & {
  /** Everything that the command printed, for the message of an assertion. */
  readonly said: string;
};

/** Somebody who works on one StatefulSet, in a directory of their own. */
export class Operator {
  readonly directory: string;

  constructor(
    readonly bed: KubernetesBed,
    readonly workload: Workload,
  ) {
    this.directory = fs.mkdtempSync(bed.laptopPath('operator-'));
  }

  /** Deploys a product, and writes keys that every pod then has. */
  static async deploy(bed: KubernetesBed, product: ProductName, options: WorkloadOptions = {}): Promise<Operator> {
    const workload = await bed.deploy(product, options);
    await workload.write(50);
    await workload.waitHealthy();
    return new Operator(bed, workload);
  }

  /** Gives etcd so much data that a recovery reads only a part at first, and compares the rest on the pod's kept files. */
  async fillEtcd(): Promise<void> {
    for (let n = 0; n < 12; n++) {
      const put = { key: btoa(`filler/${n}`), value: randomBytes(300_000).toString('base64') };
      await this.workload.call(0, '/v3/kv/put', put);
    }
    for (let n = 0; n < 4; n++) await this.workload.write(1);
    await this.workload.waitHealthy();
  }

  /** Starts a command on the StatefulSet. */
  start(command: string, ...more: string[]): Running {
    const startsServers = /^(?:recover run|member replace|drill run|upgrade run)$/.test(command);
    const flags =
      command === 'recover undo' ? this.workload.flags().slice(0, 2) : this.workload.flags({ unseal: startsServers });
    return this.bed.spawnCli([...command.split(' '), ...more, ...flags, '--json'], { cwd: this.directory });
  }

  async run<Data = RunReport>(command: string, ...more: string[]): Promise<Answer<Data>> {
    const { stdout, stderr } = await this.start(command, ...more).ended;
    assert.notEqual(stdout, '', stderr);
    return { ...(JSON.parse(stdout) as Envelope<Data>), said: `${stderr}\n${stdout}` };
  }

  async succeed<Data = RunReport>(command: string, ...more: string[]): Promise<Data> {
    const { exit, data, said } = await this.run<Data>(command, ...more);
    assert.equal(exit.code, 0, said);
    return data;
  }

  /** Types the kubectl commands among these, which must succeed. There has to be at least one. */
  async follow(commands: readonly string[]): Promise<void> {
    const lines = commands.filter((line) => line.startsWith('kubectl '));
    assert.notEqual(lines.length, 0, `there is no kubectl command in: ${commands.join('; ')}`);
    for (const line of lines) {
      const { code, stderr } = await this.bed.laptop(line, { cwd: this.directory });
      assert.equal(code, 0, `${line}\n${stderr}`);
    }
  }

  /** Previews a recovery, checks its situation, and returns the flags that carry it out. */
  async preview(situation: RunReport['situation'], ...more: string[]): Promise<string[]> {
    const preview = await this.succeed('recover run', ...more);
    assert.equal(preview.situation, situation, preview.summary);
    return [...more, '--execute', '--confirm', preview.confirm];
  }

  async recover(situation: RunReport['situation'], ...more: string[]): Promise<RunReport> {
    const report = await this.succeed('recover run', ...(await this.preview(situation, ...more)));
    assert.deepEqual([report.state, report.voters], ['done', { healthy: 3, wanted: 3 }]);
    await this.workload.waitHealthy({ unseal: false });
    await this.assertNothingLeft();
    return report;
  }

  /** Checks that there is no helper pod, no lease, and no pod that is still stopped. */
  async assertNothingLeft(): Promise<void> {
    const { workload } = this;
    await this.waitForHelpersToGo();
    assert.equal(await workload.kubectl('get', 'leases', '--output=name'), '');
    assert.doesNotMatch(
      await workload.kubectl('get', 'pods', '--output=jsonpath={..spec..image}{..annotations}'),
      /raft-inspector/,
    );
  }

  async waitForHelpersToGo(): Promise<void> {
    const isClear = async () =>
      (await this.workload.pods()).every(({ metadata }) => !metadata.name.startsWith('raft-inspector'));
    await waitFor('the helper pods to go', isClear, 60_000, 300);
  }

  /**
   * Empties the claims of the first two pods. Depending on timing, two empty etcd pods get their old ids and catch up
   * from the survivor by themselves. A new cluster token, as after a new installation, rules that out.
   */
  async loseMajority(): Promise<void> {
    const { workload } = this;
    const text = JSON.stringify((await workload.spec()).spec['template']);
    const template: unknown = JSON.parse(text.replace('--initial-cluster-token=', '--initial-cluster-token=new-'));
    if (text !== JSON.stringify(template)) {
      const spec = { updateStrategy: { type: 'OnDelete', rollingUpdate: null }, template };
      await workload.kubectl(
        'patch',
        'statefulset',
        workload.name,
        '--type=merge',
        '--patch',
        JSON.stringify({ spec }),
      );
    }
    await workload.emptyClaims([0, 1]);
  }
}

/** Writes all the time while `work` runs. Every acknowledged key is counted by the next `waitHealthy`. */
export async function whileWriting<T>({ workload }: Operator, work: () => Promise<T>): Promise<T> {
  let isOver = false;
  const write = async (): Promise<void> => {
    while (!isOver) await workload.write(1).then(() => new Promise((resolve) => setTimeout(resolve, 500)));
  };
  const writing = write();
  try {
    return await work();
  } finally {
    isOver = true;
    await writing;
  }
}

export function assertCompared({ events }: RunReport): void {
  assert.match(events.find(({ step }) => step === 'compare')?.detail ?? 'no comparison', /agree with entries/);
}
