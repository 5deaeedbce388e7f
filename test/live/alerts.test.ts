import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { LAB_CA, labPaths } from '../../src/engine/workflows/lab/lab-file.ts';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { issueMember } from '../../src/engine/raft/adapters/certificates.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { TestLab, until } from '../helpers/lab.ts';
import { pause } from '../helpers/pause.ts';
import { ALERTS, type Prometheus, startPrometheus } from '../helpers/prometheus.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';

const IDS = ['n1', 'n2', 'n3'];
const DISK_BYTES = 64 * 1024 * 1024;

/** A cluster of one on a file system of its own, which ends with it. */
function onSmallDisk(root: string, listen: string | undefined, metrics: string | undefined): ChildServer {
  const config = {
    ...{ clusterId: 'small', member: { id: 'lone' }, dataDir: 'disk/data', listen, insecureLoopback: true },
    ...{ initialMembers: [{ id: 'lone', address: listen }], ballastBytes: 0, metrics: { listen: metrics } },
  };
  fs.writeFileSync(path.join(root, 'lone.json'), JSON.stringify(config));
  const script = `mkdir disk; mount -t tmpfs -o size=${DISK_BYTES} none disk
    "$0" "$1" node init --config lone.json; exec "$0" "$1" node start --config lone.json`;
  return ChildServer.start('lone', 'unshare', ['-rm', 'sh', '-ec', script, process.execPath, BIN], { cwd: root });
}

async function renewForDays(lab: TestLab, memberId: string, days: number): Promise<void> {
  const authority = {
    certificatePem: fs.readFileSync(labPaths.certificate(lab.dir, LAB_CA), 'utf8'),
    privateKeyPem: fs.readFileSync(labPaths.key(lab.dir, LAB_CA), 'utf8'),
  };
  const issued = await issueMember(authority, { clusterId: lab.connection.clusterId, memberId }, { days });
  fs.writeFileSync(labPaths.key(lab.dir, memberId), issued.privateKeyPem);
  fs.writeFileSync(labPaths.certificate(lab.dir, memberId), issued.certificatePem);
}

describe('live: the shipped alerts, in a real Prometheus', function () {
  this.timeout(600_000);
  const fired: string[] = [];
  let lab: TestLab;
  let lone: ChildServer;
  let client: RaftClient;
  let prometheus: Prometheus;
  let writing: NodeJS.Timeout | undefined;
  after(async () => {
    clearInterval(writing);
    client?.close();
    await prometheus?.end();
    await lone?.kill();
    await lab?.end();
  });

  async function start(): Promise<void> {
    ensureBuilt();
    lab = await TestLab.up(3, '--timing', 'calm');
    const [listen, ...targets] = (await freePorts(5)).map((port) => `127.0.0.1:${port}`);
    await lab.order({ kind: 'kill', ids: IDS, signal: 'SIGKILL' });
    for (const [at, id] of IDS.entries()) {
      fs.appendFileSync(labPaths.config(lab.dir, id), `metrics: { listen: '${targets[at]}' }\n`);
      await lab.order({ kind: 'start', id });
    }
    lone = onSmallDisk(lab.root, listen, targets[3]);
    for (const target of targets) await until(target, async () => (await fetch(`http://${target}/readyz`)).ok);
    prometheus = await startPrometheus(lab.root, targets);
    client = new RaftClient(lab.connection);
    const kv = new KvClient(client);
    writing = setInterval(
      () => void kv.put(Buffer.from('k'), Buffer.from('v'), { timeoutMs: 1000 }).catch(() => null),
      200,
    );
    await until('15 s of health', async () => (await prometheus.query('sum_over_time(up[1m]) > 15')).length === 4);
  }

  /** The alert has never fired so far, and does after its fault. */
  async function fires(alert: string, labels: string, fault: () => unknown): Promise<void> {
    const series = `ALERTS{alertname="${alert}",alertstate="firing",${labels}}`;
    assert.deepEqual(await prometheus.query(`max_over_time(${series}[1h])`), [], `${alert} before its fault`);
    const startedAtMs = performance.now();
    await fault();
    await until(alert, async () => (await pause(300), await prometheus.query(series)).length > 0);
    console.log(
      `      ${alert}: silent before, firing after ${Math.round((performance.now() - startedAtMs) / 1000)} s`,
    );
    fired.push(alert);
    await lab.order({ kind: 'heal' });
  }

  it('each is silent until its fault, and then fires', async function () {
    skipWithout(this, programMissing('prometheus', '--version') ?? programMissing('unshare', '-rm', 'true'));
    await start();
    const leader = await lab.leader();
    const id = IDS.find((other) => other !== leader) ?? '';
    await fires('RaftCertificateExpiring', '', () => renewForDays(lab, id, 3));
    await fires('RaftDiskFilling', 'member="lone"', () =>
      fs.writeFileSync(`/proc/${lone.pid}/cwd/disk/filler`, Buffer.alloc(Math.round(DISK_BYTES * 0.92))),
    );
    await fires('RaftMemberDown', '', () => lone.kill());
    await fires('RaftMemberBehind', '', () => lab.order({ kind: 'faults', id, faults: { holdsApplying: true } }));
    await fires('RaftSlowDisk', '', () =>
      lab.order({ kind: 'faults', id, faults: { disk: [{ part: 'raft', delayMs: 600 }] } }),
    );
    await fires('RaftFrequentElections', '', async () => {
      for (let changes = 0; changes < 5; changes++)
        await until('a hand-over', () => client.transfer(null, { timeoutMs: 5000 }));
    });
    await fires('RaftProposalsFailing', '', async () => {
      for (const id of IDS) await lab.order({ kind: 'faults', id, faults: { disk: [{ part: 'raft', delayMs: 900 }] } });
    });
    await fires('RaftNoLeader', '', () => lab.order({ kind: 'kill', ids: ['n1', 'n2'], signal: 'SIGKILL' }));
    const shipped = [...fs.readFileSync(ALERTS, 'utf8').matchAll(/alert: (\w+)/g)].map(([, name]) => name);
    assert.deepEqual(new Set(fired), new Set(shipped));
  });
});
