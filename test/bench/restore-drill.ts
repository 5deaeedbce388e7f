// A restore drill against recover run on the same backup and targets. See docs/benchmark.md for the method.
// Usage: npm run bench:restore-drill -- [--only etcd,vault,docker,pods] [--rounds 3] [--default-timers]
import assert from 'node:assert/strict';
import os from 'node:os';
import { parseArgs } from 'node:util';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { ContainerBed } from '../containers/bed/bed.ts';
import { beside, EtcdContainers, onOneMachine } from '../containers/bed/clusters.ts';
import { type ProductName, startBed } from '../hosts/bed/bed.ts';
import type { Result } from '../hosts/bed/processes.ts';
import { UNSEAL_KEY_FILE } from '../hosts/bed/products/vault.ts';
import { writeKeys } from '../hosts/run-helpers.ts';
import { startKubernetes, waitFor, Workload } from '../kubernetes/bed/bed.ts';
import { enforcePolicies } from '../kubernetes/bed/policies.ts';
import { Operator } from '../kubernetes/operator.ts';

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: 'etcd,consul,nomad,vault,docker,pods' },
    rounds: { type: 'string', default: '3' },
    'default-timers': { type: 'boolean', default: false },
  },
});

/** A test bed with a backup in `repo`. */
interface Stage {
  readonly title: string;
  /** Makes empty targets, and returns the flags that name them. */
  emptyTargets(): Promise<string[]>;
  cli(words: string[]): Promise<Result>;
  stop(): Promise<void>;
}

function succeed({ code, stdout, stderr }: Result): string {
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function onHosts(product: ProductName): Promise<Stage> {
  const bed = await startBed({ product, hasDefaultTimers: options['default-timers'] });
  await writeKeys(bed, 'kept', 1);
  succeed(await bed.cli(['snapshot', 'save', ...bed.hostFlags(), '--repo', 'repo']));
  const unseal = product === 'vault' ? ['--unseal-command', `vault write sys/unseal key=- <${UNSEAL_KEY_FILE}`] : [];
  return {
    title: `${product} on hosts`,
    async emptyTargets() {
      await Promise.all(bed.members.map((n) => bed.wipe(n)));
      return [...bed.hostFlags(), ...unseal];
    },
    cli: (words) => bed.cli(words),
    stop: () => bed.stop(),
  };
}

async function inDocker(): Promise<Stage> {
  const bed = await ContainerBed.start('docker');
  const machine = bed.machines[0]!;
  const cli = (words: string[]) => bed.spawnCli(words, machine).ended;
  const production = await new EtcdContainers(bed, await onOneMachine(machine, 'shop', 2379)).start();
  succeed(await cli(['snapshot', 'save', '--container', production.names, '--repo', 'repo']));
  await machine.engine('stop', '--time=0', ...production.names.split(','));
  let spares: EtcdContainers | undefined;
  return {
    title: 'etcd in Docker',
    async emptyTargets() {
      await spares?.remove();
      spares = await new EtcdContainers(bed, beside(production.members, 'spare', 2379)).install('create');
      return ['--container', spares.names];
    },
    cli,
    stop: () => bed.stop(),
  };
}

async function inPods(): Promise<Stage> {
  const bed = await startKubernetes({ lifeSeconds: 3600 });
  await enforcePolicies(bed);
  const operator = await Operator.deploy(bed, 'vault', { tls: true });
  await operator.succeed('snapshot save', '--repo', 'repo');
  let scratch: Workload | undefined;
  return {
    title: 'Vault in pods',
    async emptyTargets() {
      await scratch?.remove();
      const made = (scratch = Workload.register(bed, 'vault', { tls: true }));
      await made.create();
      const states = () => made.kubectl('get', 'pods', '--output=jsonpath={..containerStatuses[*].state}');
      await waitFor('the scratch servers', async () => (await states()).match(/running/g)?.length === 3, 120_000);
      return ['--statefulset', `${made.namespace}/${made.name}`, ...operator.workload.flags().slice(2)];
    },
    cli: (words) => bed.cli(words, { cwd: operator.directory }),
    stop: () => bed.stop(),
  };
}

const OTHER_STAGES: Record<string, () => Promise<Stage>> = { docker: inDocker, pods: inPods };

/** Returns the answer of the confirmed command, and its seconds. The preview is not timed. */
async function timeOnEmptyTargets(stage: Stage, words: readonly string[]) {
  const line = [...words, '--repo', 'repo', ...(await stage.emptyTargets()), '--json'];
  const { confirm } = JSON.parse(succeed(await stage.cli(line))).data;
  const startedAt = performance.now();
  const { data } = JSON.parse(succeed(await stage.cli([...line, '--execute', '--confirm', confirm])));
  return { data, seconds: (performance.now() - startedAt) / 1000 };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

console.log(
  `${os.cpus().length} × ${os.cpus()[0]?.model}, load ${os.loadavg()[0]?.toFixed(1)}, medians of ${options.rounds}`,
);
console.log('| targets | recover run | drill | ratio | its checks | its clean-up |');
for (const name of options.only.split(',')) {
  const stage = await (OTHER_STAGES[name]?.() ?? onHosts(name as ProductName));
  const rounds: number[][] = [];
  try {
    for (let round = 0; round < Number(options.rounds); round++) {
      const real = await timeOnEmptyTargets(stage, ['recover', 'run', '--case', `case-${round}`]);
      const drill = await timeOnEmptyTargets(stage, ['drill', 'run', 'restore']);
      const [checks = 0, cleanUp = 0] = ['check', 'clean up'].map(
        (phase) => (drill.data as DrillRecord).phases.find((each) => each.name === phase)!.durationMs / 1000,
      );
      rounds.push([real.seconds, drill.seconds - checks - cleanUp, checks, cleanUp]);
    }
  } finally {
    await stage.stop();
  }
  const medians = [0, 1, 2, 3].map((at) => median(rounds.map((round) => round[at]!)));
  const [real, drill, ...rest] = medians.map((seconds) => `${seconds.toFixed(1)} s`);
  console.log(`| ${[stage.title, real, drill, (medians[1]! / medians[0]!).toFixed(2), ...rest].join(' | ')} |`);
}
