import assert from 'node:assert/strict';
import type { HostDrillPlan } from '../../../src/engine/workflows/drill/staging/drill-plan.ts';
import type { ForecastReport } from '../../../src/engine/operations/steps/forecasts.ts';
import type { UpgradeReport } from '../../../src/engine/workflows/upgrade/upgrade-report.ts';
import { type Bed, type CliOptions, useBed } from '../bed/bed.ts';
import { assertAtFullStrength, envelopeOf, etcdctl, previewDrill } from '../drill-on-bed.ts';
import { ownFlags } from '../recover-product.ts';

const DROP_IN =
  'd=/etc/systemd/system/etcd.service.d; mkdir -p $d; printf %s "$1" >$d/test.conf; systemctl daemon-reload';

function pids(bed: Bed, unit = 'etcd'): Promise<string[]> {
  return Promise.all(bed.members.map((n) => bed.root(n, 'systemctl show -p MainPID "$1"', unit)));
}

/** Plans a rolling restart, and returns the words that preview it. */
async function planRestart(bed: Bed, file: string): Promise<string[]> {
  const listed = await bed.cli(['member', 'list', ...bed.hostFlags(), '--json']);
  const to = envelopeOf<{ members: { version: string }[] }>(listed).data.members[0]?.version ?? '';
  const planned = await bed.cli(['upgrade', 'plan', '--soak', '0s', '--to', to, '-o', file, ...bed.hostFlags()]);
  assert.equal(planned.code, 0, planned.stderr);
  return ['upgrade', 'run', file];
}

async function forecastOf(bed: Bed, words: readonly string[], options?: CliOptions) {
  const answer = envelopeOf<{ forecast: ForecastReport } | null>(await bed.cli([...words, '--json'], options));
  const { obstacles, warnings } = answer.data?.forecast ?? assert.fail(JSON.stringify(answer));
  return { code: answer.exit.code, obstacles: obstacles.map(({ message }) => message), warnings };
}

describe('hosts: what a drill and an upgrade of etcd know before and after a change', function () {
  this.timeout(900_000);
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const drill = (): string[] => ['drill', 'run', 'quorum-loss-3', ...bed().hostFlags()];

  it('lists every masked unit, and stops no server', async () => {
    const upgrade = await planRestart(bed(), 'masked.yaml');
    const { plan } = await previewDrill(bed(), 'quorum-loss-3');
    for (const n of [1, 3]) await bed().root(n, 'systemctl mask etcd');
    const before = await pids(bed());
    for (const [words, codes] of [
      [upgrade, [0]],
      [
        [...upgrade, '--execute'],
        [2, 4],
      ],
      [drill(), [2, 4]],
      [
        [...drill(), '--execute', '--confirm', plan.clusterId],
        [2, 4],
      ],
    ] as [string[], number[]][]) {
      const { code, obstacles } = await forecastOf(bed(), words);
      assert.ok(codes.includes(code), `${words.join(' ')}: ${code}`);
      assert.deepEqual(obstacles.map((text) => /(etcd-\d).*masked/.exec(text)?.[1] ?? text).sort(), [
        'etcd-1',
        'etcd-3',
      ]);
    }
    assert.match((await bed().cli(upgrade)).stdout, /obstacle .*masked/);
    assert.deepEqual(await pids(bed()), before);
    for (const n of [1, 3]) await bed().root(n, 'systemctl unmask etcd');
  });

  it('says whether the recovery of a drill will be rehearsed', async () => {
    const { warnings } = await forecastOf(bed(), drill(), { env: { ETCD_BINARY: '/no/etcd' } });
    assert.match(warnings.join(), /The rehearsal will be skipped/);
  });

  it('says which servers a drill has left stopped, and how to remove the stored values', async () => {
    await bed().put('own', 'kept');
    const { preview, execute } = await previewDrill(bed(), 'quorum-loss-3');
    const { steps } = envelopeOf<HostDrillPlan>(await bed().cli(preview)).data;
    // The trial restart uses up the only start of one of the victims.
    const victim = steps[0]?.members[1] ?? '';
    const n = Number(victim.at(-1));
    await bed().root(n, DROP_IN, '[Service]\nRestart=no\nExecStartPre=+/bin/mkdir /run/started-once\n');
    const { code, stdout, stderr } = await bed().cli(execute.filter((word) => word !== '--json'));
    assert.equal(code, 8, stdout + stderr);
    assert.match(stdout.replaceAll(/\s+/g, ' '), new RegExp(`${victim} is stopped now`));
    assert.match(stdout, /left here [^]*stored values/);

    await bed().root(n, DROP_IN, '');
    const again = await bed().cli([...preview, '--execute']);
    assert.match(again.stderr, /The cluster is at full strength/, again.stdout);
    await assertAtFullStrength(bed(), 'own');
    const remove = /^ +remove +(rm .*)$/m.exec(again.stderr)?.[1] ?? assert.fail(again.stderr);
    assert.equal((await bed().laptop(remove)).code, 0);
    assert.doesNotMatch((await bed().cli([...preview, '--execute'])).stderr, /stored values/);
  });

  it('names the server that an upgrade has left stopped, and the same command starts it, without a tunnel', async () => {
    for (const n of bed().members)
      await bed().root(n, 'echo "AllowTcpForwarding no" >>/etc/ssh/sshd_config; systemctl restart ssh');
    const preview = await planRestart(bed(), 'broken.yaml');
    for (const words of [preview, drill()]) assert.deepEqual((await forecastOf(bed(), words)).obstacles, []);
    const upgrade = [...preview, '--execute', '--step'];
    for (const n of bed().members) await bed().root(n, DROP_IN, '[Service]\nRestart=no\nExecStartPre=/bin/false\n');
    const { exit, data, next } = envelopeOf<UpgradeReport>(await bed().cli([...upgrade, '--json']));
    const stopped = `etcd-${(await pids(bed())).findIndex((pid) => pid.trim() === 'MainPID=0') + 1}`;
    assert.deepEqual([exit.code, data.stopped], [8, [{ name: stopped, state: 'stopped', isStartedByRun: true }]]);
    assert.match((await bed().cli(upgrade)).stdout, new RegExp(`now +${stopped} is stopped now`));

    for (const n of bed().members) await bed().root(n, DROP_IN, '');
    const again = await bed().cli((next[0] ?? '').split(' ').slice(1));
    assert.equal(again.code, 0, again.stdout + again.stderr);
    await bed().waitHealthy();
  });

  it('refuses a drill whose user could not add the members again', async () => {
    await bed().reset();
    for (const line of [
      'user add root:sesame',
      'user grant-role root root',
      'role add drills',
      'role grant-permission drills --prefix readwrite raft-inspector/',
      'user add driller:sesame',
      'user grant-role driller drills',
      'user add idle:sesame',
      'auth enable',
    ])
      await etcdctl(bed(), ...line.split(' '));
    const as = (user: string) => forecastOf(bed(), drill(), { env: { ETCDCTL_USER: `${user}:sesame` } });
    const [root, driller, idle] = [await as('root'), await as('driller'), await as('idle')];
    assert.deepEqual([root.code, root.obstacles], [0, []]);
    assert.deepEqual([driller.code, driller.obstacles.length], [4, 1]);
    assert.match(driller.obstacles.join(), /does not let this user change its members/);
    assert.match(idle.obstacles.join(), /change its members.*keys of the drill cannot be read/);
  });
});

describe('hosts: what a drill and an upgrade of Vault know before a change', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'vault' });

  it('warns that keys are needed, and refuses an unseal command that cannot start', async () => {
    const before = await pids(bed(), 'vault');
    const upgrade = await planRestart(bed(), 'up.yaml');
    const missing = ['--unseal-command', './unseal.sh s3cr3t'];
    for (const words of [upgrade, ['drill', 'run', 'quorum-loss-3', ...bed().hostFlags()]]) {
      assert.match((await forecastOf(bed(), words)).warnings.join(), /sealed after its start.*--unseal-command/);
      const prepared = await forecastOf(bed(), [...words, ...ownFlags(bed())]);
      assert.deepEqual([prepared.code, prepared.obstacles], [0, []]);
      const { code, stdout, stderr } = await bed().cli([...words, ...missing, '--execute']);
      assert.equal(code, 4, stdout + stderr);
      assert.match(stderr, /command-unusable: --unseal-command cannot start its program/);
      assert.doesNotMatch(stdout + stderr, /s3cr3t/);
    }
    assert.deepEqual(await pids(bed(), 'vault'), before);
  });
});
