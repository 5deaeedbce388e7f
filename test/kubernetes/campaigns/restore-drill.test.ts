import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import type { RestorePlan } from '../../../src/engine/model/restore-plan.ts';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import type { Envelope } from '../../helpers/cli.ts';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { quote } from '../../hosts/bed/processes.ts';
import { type KubernetesBed, type Running, useKubernetes, waitFor, Workload } from '../bed/bed.ts';
import { enforcePolicies, policiesMissing } from '../bed/policies.ts';
import { type Answer, Operator } from '../operator.ts';
import { ORDINALS } from '../workloads/parts.ts';

const DRILL = ['drill', 'run', 'restore'];

/** A production cluster with a backup, and the same manifests in a second namespace. */
class Estate {
  private constructor(
    readonly operator: Operator,
    readonly scratch: Workload,
    /** It is in every copy of production's data, and in no empty server's. */
    private readonly mark: string,
  ) {}

  static async deploy(bed: KubernetesBed, product: 'vault' | 'etcd'): Promise<Estate> {
    const scratch = Workload.register(bed, product, { namespace: 'scratch', tls: true });
    const [operator] = await Promise.all([Operator.deploy(bed, product, { tls: true }), scratch.create()]);
    const sinceMs = Date.now();
    const shipper = operator.start('snapshot follow', '--repo', 'repo', '--timeout', '10m');
    const isComplete = async (): Promise<boolean> => {
      const { stdout } = await bed.cli(['doctor', '--repo', 'repo', '--json'], { cwd: operator.directory });
      return Date.parse(JSON.parse(stdout).data.protection.completeAt) > sinceMs;
    };
    await waitFor('a complete backup', isComplete, 120_000, 1000);
    await shipper.kill('SIGTERM');
    const estate = new Estate(operator, scratch, 'bed/key-49');
    assert.notDeepEqual(await estate.findData(operator.workload), []);
    await estate.waitForScratch();
    return estate;
  }

  /** The target is the scratch StatefulSet, and the token and the unseal key are those of production. */
  start(words: readonly string[], target = this.scratch): Running {
    const { bed, workload, directory } = this.operator;
    const flags = ['--statefulset', `${target.namespace}/${target.name}`, ...workload.flags().slice(2)];
    return bed.spawnCli([...words, '--repo', 'repo', ...flags, '--json'], { cwd: directory });
  }

  async run<Data = DrillRecord>(words: readonly string[], target?: Workload): Promise<Answer<Data>> {
    const { stdout, stderr } = await this.start(words, target).ended;
    assert.notEqual(stdout, '', stderr);
    return { ...(JSON.parse(stdout) as Envelope<Data>), said: `${stderr}\n${stdout}` };
  }

  /** Returns the words that carry the command out. */
  async preview(...words: string[]): Promise<string[]> {
    const { exit, data, said } = await this.run<RestorePlan | RunReport>(words);
    assert.equal(exit.code, 0, said);
    return [...words, '--execute', '--confirm', data.confirm];
  }

  async pass(words: readonly string[]): Promise<DrillRecord> {
    const { exit, data, said } = await this.run(words);
    assert.deepEqual([exit.code, data?.verdict], [0, 'pass'], said);
    await this.assertClean();
    return data;
  }

  /** Kills the drill during a check, when the copy serves. The same command passes afterwards. */
  async kill(): Promise<string[]> {
    const flag = path.join(fs.mkdtempSync(path.join(this.operator.directory, 'check-')), 'began');
    const words = await this.preview(...DRILL, '--check', `test -e ${flag} || { touch ${flag}; sleep 20; }`);
    const running = this.start(words);
    await waitFor('the check', () => running.hasEnded || fs.existsSync(flag), 300_000, 200);
    assert.ok(!running.hasEnded, running.stderr + running.stdout);
    await running.kill();
    assert.notDeepEqual(await this.findData(), []);
    assert.equal((await this.listPolicies()).length, 3);
    return words;
  }

  async listPolicies(): Promise<string[]> {
    return (await this.scratch.kubectl('get', 'networkpolicies', '--output=name')).split('\n').filter(Boolean);
  }

  /** The files on the volumes that hold production's data. */
  async findData(workload = this.scratch): Promise<string[]> {
    const volumes = await Promise.all(ORDINALS.map((n) => workload.volumePath(n)));
    return volumes
      .flatMap((volume) => fs.readdirSync(volume, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map((entry) => path.join(entry.parentPath, entry.name))
      .filter((file) => fs.existsSync(file) && fs.readFileSync(file).includes(this.mark));
  }

  async assertClean(): Promise<void> {
    assert.deepEqual([await this.findData(), await this.listPolicies()], [[], []]);
    assert.doesNotMatch(await this.scratch.kubectl('get', 'configmaps', '--output=jsonpath={..data}'), /restore-drill/);
    await new Operator(this.operator.bed, this.scratch).assertNothingLeft();
    await this.waitForScratch();
  }

  private async waitForScratch(): Promise<void> {
    const states = () => this.scratch.kubectl('get', 'pods', '--output=jsonpath={..containerStatuses[*].state}');
    await waitFor('the scratch servers to run', async () => (await states()).match(/running/g)?.length === 3, 120_000);
  }
}

describe('drill run restore, for Vault in a second namespace', function () {
  this.timeout(600_000);
  const bed = useKubernetes('vault');
  let estate: Estate;
  let readSecret: string;

  async function reaches(from: Workload, to: Workload): Promise<boolean> {
    const connect = ['nc', '-w', '2', (await to.pod(0)).status.podIP!, '8200', '-e', 'true'];
    return (await bed().tryKubectl(['-n', from.namespace, 'exec', from.podName(0), '--', ...connect])).code === 0;
  }

  before(async () => {
    estate = await Estate.deploy(bed(), 'vault');
    const program = hashicorpBinary('vault');
    assert.ok('binary' in program);
    const vault = quote(program.binary);
    // The later key shows that the check reads the copy.
    await estate.operator.workload.write(1);
    readSecret = `${vault} read secret/bed/key-49 && ! ${vault} read secret/bed/key-50`;
  });

  it("refuses production's own StatefulSet", async () => {
    const { workload } = estate.operator;
    const preview = await estate.run<RestorePlan>(DRILL, workload);
    const executed = await estate.run([...DRILL, '--execute', '--confirm', preview.data.confirm], workload);
    for (const { error, said } of [preview, executed]) assert.equal(error?.rule, 'target-in-use', said);
    assert.equal(await workload.kubectl('get', 'networkpolicies', '--output=name'), '');
    await workload.waitHealthy({ unseal: false });
  });

  it('is refused under a plugin that ignores policies, and runs with the override', async () => {
    const words = await estate.preview(...DRILL, '--check', readSecret);
    const { exit, error, said } = await estate.run(words);
    assert.deepEqual([exit.code, error?.rule], [4, 'cut-unproven'], said);
    await estate.assertClean();
    const record = await estate.pass([...words, '--override', 'cut-unproven']);
    assert.equal(record.restore?.cut?.isProven, false);
  });

  describe('under kube-router', () => {
    before(async function () {
      skipWithout(this, policiesMissing());
      await enforcePolicies(bed());
    });

    it('stays cut off after a kill, and the same command cleans up', async () => {
      const { scratch, operator } = estate;
      const ways = () => Promise.all([reaches(scratch, operator.workload), reaches(operator.workload, scratch)]);
      assert.deepEqual(await ways(), [true, true]);
      const words = await estate.kill();
      assert.deepEqual(await ways(), [false, false]);
      await scratch.deletePod(0);
      await waitFor('Vault to listen', () => scratch.call(0, '/v1/sys/seal-status'));
      assert.deepEqual(await ways(), [false, false]);
      assert.equal((await estate.pass(words)).restore?.cut?.isProven, true);
      assert.deepEqual(await ways(), [true, true]);
      await operator.workload.waitHealthy({ unseal: false });
    });
  });
});

describe('drill run restore, for etcd in a second namespace', function () {
  this.timeout(600_000);
  const bed = useKubernetes('etcd');
  let estate: Estate;

  before(async function () {
    skipWithout(this, policiesMissing());
    await enforcePolicies(bed());
    estate = await Estate.deploy(bed(), 'etcd');
  });

  it('passes, and passes again after a kill', async () => {
    const { restore } = await estate.pass(await estate.preview(...DRILL));
    assert.deepEqual([restore?.cut?.isProven, restore?.keys], [true, 50]);
    await estate.pass(await estate.kill());
    await estate.operator.workload.waitHealthy();
  });

  it('loses its cut and its record to a real recovery', async () => {
    await estate.kill();
    const { exit, said } = await estate.run(await estate.preview('recover', 'run'));
    assert.equal(exit.code, 0, said);
    assert.deepEqual(await estate.listPolicies(), []);
    await estate.scratch.waitHealthy({ keys: 50 });
    assert.equal((await estate.run(DRILL)).error?.rule, 'target-in-use');
  });
});
