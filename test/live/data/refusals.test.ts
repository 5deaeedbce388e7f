import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { EtcdApi } from './etcd-api.ts';
import { RunningShipper } from './shipper.ts';
import { ETCD, etcdStore, type Keys, type Store, tool } from './stores.ts';

describe('live: backups that would be wrong by default, and the commands that go on', function () {
  this.timeout(240_000);
  const cleanups: (() => unknown)[] = [];
  let trio: EtcdTrio;
  let store: Store;
  let repo: string;
  let env: Keys;
  const at = (name: string): string => path.join(trio.root, name);
  const save = (code: number, ...words: string[]) =>
    tool(['snapshot', 'save', '--repo', repo, ...store.words, ...words], code, env);
  const check = (name: string, code: number) =>
    tool(['doctor', '--repo', repo], code, env).data.protection.checks.find((each: any) => each.name === name);
  const type = (line: string, code = 0) => {
    const words = execFileSync('sh', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' });
    return tool(words.trim().split('\n').slice(1), code, env);
  };
  const v2 = (method: string, key: string) =>
    fetch(`http://${trio.endpoints[0]!.replace('http://', '')}/v2/keys/${key}?value=x`, { method });

  function follow(...words: string[]): RunningShipper {
    const shipper = new RunningShipper(store, repo, { words, env });
    cleanups.push(() => shipper.end());
    return shipper;
  }

  /** Returns the flags that each printed command has added. */
  async function refuseShipper(rule: string): Promise<string[][]> {
    const shipper = follow();
    await shipper.ended;
    assert.equal(shipper.child.exitCode, 4, shipper.stderr);
    assert.match(shipper.stderr, new RegExp(`REFUSED +${rule}`));
    const lines = shipper.stderr.match(/raft-inspector snapshot follow .*/g) ?? [];
    for (const line of lines) assert.ok(line.includes(`${store.directories[0]} `) && line.includes(repo), line);
    return lines.map((line) => line.replace(/.*--timeout 10m /, '').split(' '));
  }

  before(function () {
    skipWithout(this, etcdBinariesMissing() ?? minioMissing());
    ensureBuilt();
  });
  beforeEach(async () => {
    trio = await EtcdTrio.start('3.5', ['--enable-v2'], ['n1']);
    cleanups.push(() => trio.end());
    store = { ...etcdStore(trio), appliedIndex: () => new EtcdApi(trio.endpoints[0]!).appliedIndex() };
    [repo, env] = [at('repo'), {}];
    await store.put('app/a', 'secret-a');
  });
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });

  it('begins a bucket only with a decision, and a plain shipper follows it into encryption', async () => {
    const minio = await Minio.start();
    cleanups.push(() => minio.end());
    const key = await identityToRecipient(await generateX25519Identity());
    [repo, env] = ['s3://backups/first', minio.env];
    save(2, '--recipient', '');
    save(2, '--recipient=');
    type(save(4).next[0]!.replace('<age1...>', key));
    assert.deepEqual(type(save(4, '--no-encryption').next[0]!).data.destination.recipients, [key]);
    assert.equal(check('encryption', 0).ok, true);

    repo = 's3://backups/second';
    const [, plain = []] = await refuseShipper('unencrypted-bucket');
    const shipper = follow(...plain);
    await shipper.event('snapshot');
    assert.match(check('encryption', 0).detail, /not encrypted, as --no-encryption/);
    save(0, '--recipient', key);
    await until('the new keys', async () => /"new-keys","object":"\S+\.snap\.age"/.test(shipper.stdout), 60_000);
  });

  it('begins no second repository where its volume is missing', async () => {
    const first = follow();
    await first.event('snapshot');
    await first.interrupt();
    fs.renameSync(repo, at('volume'));
    const [override = []] = await refuseShipper('repository-missing');
    assert.equal(save(4).error?.rule, 'repository-missing');
    assert.equal(fs.existsSync(repo), false);
    await follow(...override).event('snapshot');
  });

  it('does not call a cluster with v2 keys protected, until they are gone or accepted', async () => {
    const shipper = follow();
    await shipper.event('snapshot');
    await v2('PUT', 'flannel');
    await until('the problem', async () => shipper.stdout.includes('keys of the v2 API'), 30_000);
    assert.equal(check('coverage', 3).ok, false);
    await store.put('app/b', 'x');
    await shipper.catchUp();
    await shipper.interrupt();
    await refuseShipper('partial-backup');

    await v2('DELETE', 'flannel');
    repo = at('by-job');
    save(0);
    await v2('PUT', 'flannel');
    assert.match(JSON.stringify(tool(['doctor', '--repo', repo, ...store.words], 3).findings), /keys of the v2 API/);
    const { next } = save(3);
    assert.equal(check('coverage', 3).ok, false);
    await v2('DELETE', 'flannel');
    save(0);
    assert.equal(check('coverage', 0), undefined);
    await v2('PUT', 'flannel');
    type(next[0]!);
    assert.match(check('coverage', 0).detail, /was accepted/);
    await follow().event('snapshot');
  });

  it('finds a hidden v2 key in the log', async () => {
    const shipper = follow();
    await shipper.event('snapshot');
    await v2('PUT', '_hidden');
    await until('the problem', async () => shipper.stdout.includes('keys of the v2 API'), 30_000);
    await shipper.interrupt();
    const [override = []] = await refuseShipper('partial-backup');
    await follow(...override).event('resumed');
    await until('the acceptance', async () =>
      fs.readFileSync(at('repo/tasks/omitted.json')).includes('"isAccepted": true'),
    );
    assert.match(check('coverage', 0).detail, /was accepted/);
  });

  it('keeps a failed check until the printed command retires it', async () => {
    const shipper = follow('--rehearse-every', '7d', '--check', 'false', '--binary', ETCD);
    await until('the failure', async () => shipper.stdout.includes('the rehearsal has failed'), 90_000);
    await shipper.interrupt();
    await follow().event('snapshot', 'resumed');
    tool(['snapshot', 'rehearse', '--repo', repo, '--check', 'true', '--history', at('history')]);
    type(`${/raft-inspector .*/.exec(check('restore', 3).fix)![0]} --history ${at('history')}`);
    assert.equal(check('restore', 0).ok, true);
  });
});
