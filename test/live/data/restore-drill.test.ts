// `drill run restore` without targets, and the choice of its point.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import type { Finding } from '../../../src/engine/model/finding.ts';
import { BIN, ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { listLogFiles, RunningShipper } from './shipper.ts';
import { ETCD, etcdStore, type Store, tool } from './stores.ts';

describe('live: a restore drill on this machine', function () {
  this.timeout(240_000);
  const at = (name: string): string => path.join(trio.root, name);
  const has = (key: string): string => `test -n "$(${path.dirname(ETCD)}/etcdctl get ${key})"`;
  let trio: EtcdTrio;
  let store: Store;

  function drill(code: number, ...words: string[]): DrillRecord {
    const source = words.includes('--snapshot') ? [] : ['--repo', at('repo')];
    const env = { ETCDCTL_ENDPOINTS: trio.endpoints[0]! };
    const [scenario = '', ...flags] = words[0]?.endsWith('.yaml') ? words : ['restore', ...words];
    const places = ['--history', at('drills'), '--scratch', at('scratch')];
    return tool(['drill', 'run', scenario, ...source, ...places, ...flags], code, env).data;
  }

  before(async function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
    trio = await EtcdTrio.start('3.5', [], ['n1']);
    store = etcdStore(trio);
    fs.mkdirSync(at('scratch'));
    await store.put('app/0', 'secret-0');
    const shipper = new RunningShipper(store, at('repo'), { env: { ETCD_BINARY: ETCD } });
    await shipper.event('snapshot');
    for (const n of [1, 2, 3, 4]) await store.put(`app/${n}`, `secret-${n}`).then(() => shipper.catchUp());
    await shipper.interrupt();
  });
  after(() => trio?.end());
  afterEach(() => assert.deepEqual(fs.readdirSync(at('scratch')), []));

  it('is what the history of a new repository asks for, and makes its page good', () => {
    const history = ['drill', 'history', '--repo', at('repo'), '--history', at('drills'), '--due'];
    const { data, next } = tool([...history, '--scenario', 'restore'], 10);
    assert.equal(data.backups[0].stamp, 'INCOMPLETE');
    tool(next[0]!.split(' ').slice(1));
    assert.equal(tool([...history, '--max-age', '8d']).data.backups[0].stamp, 'ON TRACK');
  });

  it('restores the newest state, checks the copy and not production, and writes the report', async () => {
    const write = `${path.dirname(ETCD)}/etcdctl put app/by-a-check 1`;
    const record = drill(0, '--check', has('app/4'), '--check', write, '--rto', '10m', '--output', at('q1'));
    assert.ok(!('app/by-a-check' in (await store.readAll())));
    const limits = record.objectives.map(({ name, limit, isDefault }) => [name, limit, isDefault]);
    assert.deepEqual(limits, [
      ['rtoMs', 600_000, undefined],
      ['rpoMs', 86_400_000, true],
    ]);
    assert.deepEqual([record.engine, record.restore?.place.kind, record.restore?.point], ['etcd', 'local', 'latest']);
    assert.match(record.statement[3] ?? '', /No target was named/);
    assert.ok(fs.readFileSync(at('q1/report.html'), 'utf8').includes(record.restore?.snapshot?.sha256 ?? '-'));
    const { runs } = tool(['drill', 'history', '--repo', at('repo')]).data;
    assert.ok(runs.some(({ drillId }: DrillRecord) => drillId === record.drillId));
  });

  it('restores a given entry, and the same one for the same seed', () => {
    const last = drill(0).restore?.reached?.index ?? 0;
    assert.equal(drill(0, '--until', String(last - 1), '--check', `! ${has('app/4')}`).restore?.point, 'given');
    const drawn = ['a', 'a', 'b', 'c', 'd', 'e'].map((seed) => drill(0, '--seed', seed).restore?.reached?.index);
    assert.equal(drawn[0], drawn[1]);
    assert.ok(new Set(drawn).size > 1);
  });

  it('warns of an RTO that is far above those of earlier drills in the same kind of place', () => {
    const { restore, ...earlier } = drill(0);
    const warnings = (kind: string): string[] => {
      fs.mkdirSync(at(kind));
      for (const drillId of ['2026-01-01-aaaa', '2026-01-01-bbbb']) {
        const fast = { ...earlier, drillId, rtoMs: 10, restore: { ...restore, place: { kind, names: [] } } };
        fs.writeFileSync(at(`${kind}/${drillId}.json`), JSON.stringify(fast));
      }
      const { findings } = tool(['drill', 'run', 'restore', '--repo', at('repo'), '--history', at(kind)]);
      return findings.map(({ rule, fix }: Finding) => `${rule}: ${fix}`);
    };
    assert.deepEqual(warnings('local'), [`drill-regression: raft-inspector drill history --history ${at('local')}`]);
    assert.deepEqual(warnings('containers'), []);
  });

  it('fails on a check and on a missed objective, also from a drill file', () => {
    assert.match(drill(3, '--check', has('app/absent')).problem ?? '', /own check/);
    tool(['drill', 'init', 'restore', '-o', at('drill.yaml')]);
    fs.appendFileSync(at('drill.yaml'), 'objectives: {rpoMs: 1}\n');
    assert.equal(drill(10, at('drill.yaml')).verdict, 'fail');
    drill(0, at('drill.yaml'), '--rpo', '1h');
  });

  it('ends at Ctrl-C, and removes what a killed drill has left on this machine', async () => {
    for (const signal of ['SIGINT', 'SIGKILL'] as const) {
      const check = `touch ${at(signal)}; sleep 5`;
      const words = ['drill', 'run', 'restore', '--repo', at('repo'), '--history', at('drills'), '--check', check];
      const child = spawn(process.execPath, [BIN, ...words, '--scratch', at('scratch')], {
        env: { ...process.env, ETCD_BINARY: ETCD },
        stdio: 'ignore',
      });
      await until('the check', async () => fs.existsSync(at(signal)), 120_000);
      child.kill(signal);
      const [code] = await once(child, 'exit');
      assert.deepEqual([code, fs.readdirSync(at('scratch')).length], signal === 'SIGINT' ? [5, 0] : [null, 1]);
    }
    drill(0);
  });

  it('restores a file, whose age has no default limit', () => {
    tool(['snapshot', 'save', '-o', at('backup.db'), ...store.words]);
    assert.deepEqual(
      drill(0, '--snapshot', at('backup.db')).objectives.map(({ name }) => name),
      ['rtoMs'],
    );
    fs.truncateSync(at('backup.db'), 10_000);
    assert.equal(drill(3, '--snapshot', at('backup.db')).verdict, 'fail');
  });

  it('fails on a damaged segment, although it restores what comes before it', () => {
    fs.writeFileSync(listLogFiles(at('repo')).at(-1)!, 'damaged');
    const { verdict, problem } = drill(3, '--check', has('app/0'));
    assert.equal(verdict, 'fail');
    assert.match(problem ?? '', /the backup is intact: recent\//);
    assert.equal(fs.readdirSync(at('repo/history/damage')).length, 1);
  });
});
