import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { LiveCluster } from '../../../../src/engine/live/cluster.ts';
import { openEtcdCluster } from '../../../../src/engine/products/etcd/live/etcd-cluster.ts';
import { versionInUse } from '../../../../src/engine/workflows/upgrade/waits.ts';
import { Gate } from '../../../../src/engine/operations/change/gate.ts';
import { runUpgrade } from '../../../../src/engine/workflows/upgrade/run-upgrade.ts';
import { UpgradeJournal } from '../../../../src/engine/workflows/upgrade/upgrade-journal.ts';
import { preflight } from '../../../../src/engine/workflows/upgrade/preflight.ts';
import { planUpgrade } from '../../../../src/engine/workflows/upgrade/upgrade-plan.ts';
import { EtcdStandIn } from '../../../helpers/etcd-stand-in.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const ASK = { timeoutMs: 5000 };

/** No package has etcd 3.6: a stand-in answers as 3.6.14 did. `test/live/etcd-upgrade.test.ts` takes the real one where it is. */
describe('an upgrade to etcd 3.6, with a stand-in for its servers', () => {
  let servers: EtcdStandIn;
  let cluster: LiveCluster;
  let nowMs = 0;
  const time = { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) };

  async function start(version: string): Promise<void> {
    servers = await EtcdStandIn.start(version);
    cluster = await openEtcdCluster({ endpoints: servers.endpoints, clusterId: null, tls: null });
  }
  afterEach(async () => {
    await cluster.close();
    servers.end();
  });

  const refusals = async (to: string): Promise<string[]> =>
    (await preflight(cluster, await cluster.memberList(ASK), to, { timeoutMs: 5000 })).obstacles.map(
      ({ rule }) => rule,
    );

  it('is refused while one member is below the patch level that the step needs', async () => {
    await start('3.5.32');
    assert.deepEqual(await refusals('3.6.12'), []);
    servers.upgrade(2, '3.5.31');
    assert.deepEqual(await refusals('3.6.12'), ['patch-too-old']);
  });

  it('to 3.7 as well', async () => {
    await start('3.6.10');
    assert.deepEqual(await refusals('3.7.0'), ['patch-too-old']);
  });

  it('warns of entries of 3.5 in the log before the step to 3.7, and not before a patch release', async () => {
    await start('3.6.12');
    const warning = async (to: string) =>
      (await preflight(cluster, await cluster.memberList(ASK), to, { timeoutMs: 5000 })).checks.find(
        ({ name }) => name === 'old entries',
      );
    assert.equal((await warning('3.7.1'))?.ok, null);
    assert.equal(await warning('3.6.14'), undefined);
  });

  it('can be taken back once etcd has prepared the data', async () => {
    await start('3.6.14');
    assert.deepEqual(await refusals('3.5.33'), ['version-older']);
    servers.workAs('3.5.0');
    assert.deepEqual(await refusals('3.5.33'), []);
  });

  it('is not taken back while a member has a flag that 3.5 lacks', async () => {
    await start('3.6.14');
    servers.workAs('3.5.0');
    const { members } = await cluster.memberList(ASK);
    const refusalsWith = (flag: string) => {
      cluster.serverSetups = async () => members.map(({ id }) => ({ member: id, flags: [flag], legacyKeys: null }));
      return refusals('3.5.33');
    };
    for (const flag of ['feature-gates', 'discovery-dial-timeout'])
      assert.deepEqual(await refusalsWith(flag), ['flag-removed']);
    for (const flag of ['discovery-srv', 'experimental-memory-mlock']) assert.deepEqual(await refusalsWith(flag), []);
  });

  it('ends when all members work as 3.6, their data included', async () => {
    await start('3.5.32');
    const root = temporaryDirectory('raft-inspector-upgrade-');
    const plan = planUpgrade(await cluster.memberList(ASK), {
      ...{ planId: crypto.randomUUID(), createdAt: '', tool: '', kind: 'etcd', to: '3.6.12', hookRestart: null },
      ...{ snapshot: null, overrides: ['no-snapshot'], soakMs: 0, connection: {} },
    });
    const journal = UpgradeJournal.open(path.join(root, 'plan.yaml'), plan.planId);
    const restarts: string[] = [];
    try {
      await runUpgrade(cluster, plan, {
        ...time,
        journal,
        gate: new Gate(),
        restartMs: 60_000,
        settleMs: 60_000,
        oneStep: false,
        progress: () => undefined,
        askPeople: (_, name) => {
          restarts.push(name);
          servers.upgrade(Number(name.slice(1)) - 1, '3.6.12');
        },
        onDone: () => undefined,
        passNoReturn: async () => true,
        watchPresence: async () => assert.fail('versions tell'),
        through: async () => null,
      });
      assert.deepEqual(restarts, ['n2', 'n3', 'n1']);
      const [first] = servers.versions;
      assert.ok(first);
      first.storage = '3.5.0';
      await assert.rejects(versionInUse(cluster, 5000, time), /version-mixed: n1 runs 3\.6\.12 and works as 3\.5\.0/);
      first.storage = '3.6.0';
      assert.equal(await versionInUse(cluster, 5000, time), '3.6.12');
    } finally {
      journal.close();
      fs.rmSync(root, { recursive: true, force: true });
    }
  });
});
