import assert from 'node:assert/strict';
import path from 'node:path';
import { ensureBuilt, runCli } from '../../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { etcdctl } from '../../helpers/etcd-server.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { ControlPlane, kubernetesMissing } from '../../helpers/kubernetes.ts';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { RunningShipper } from './shipper.ts';
import { ETCD, tool } from './stores.ts';

const WATCHED_SECONDS = 60;
const SHOP = '/api/v1/namespaces/shop';
const APPS = '/apis/apps/v1/namespaces/shop';
const WIDGETS = '/apis/example.com/v1/namespaces/shop/widgets';
const CONTROLLERS = ['deployment', 'replicaset', 'namespace', 'garbage-collector', 'serviceaccount'];

describe('live: a deleted Kubernetes namespace', function () {
  this.timeout(480_000);
  let etcd: EtcdTrio;
  let plane: ControlPlane;
  let shipper: RunningShipper | undefined;

  const get = async (url: string) => JSON.parse(await plane.request('GET', url));
  const create = (url: string, name: string, rest = {}) => plane.request('POST', url, { metadata: { name }, ...rest });

  async function listObjects(): Promise<string[]> {
    const urls = [
      `${APPS}/deployments`,
      `${APPS}/replicasets`,
      `${SHOP}/pods`,
      `${SHOP}/secrets`,
      `${SHOP}/serviceaccounts`,
      WIDGETS,
    ];
    const objects = [await get(SHOP), ...(await Promise.all(urls.map(get))).flatMap(({ items }) => items)];
    return objects.map(({ metadata: { name, uid, deletionTimestamp }, data }) =>
      JSON.stringify({ name, uid, deletionTimestamp, data }),
    );
  }

  function deploy(name: string): Promise<string> {
    const labels = { app: name };
    const template = { metadata: { labels }, spec: { containers: [{ name, image: 'example.invalid/none' }] } };
    return create(`${APPS}/deployments`, name, { spec: { replicas: 2, selector: { matchLabels: labels }, template } });
  }

  const ctl = (...words: string[]) => etcdctl(etcd.endpoints, [...etcd.words.slice(2), ...words], etcdBinaries('3.5'));

  const compact = () =>
    ctl('compact', '--physical', String(JSON.parse(ctl('put', 'mark', 'x', '-w', 'json')).header.revision));

  async function deleteAndCompact(namespace: string): Promise<void> {
    await plane.request('DELETE', `/api/v1/namespaces/${namespace}`);
    await plane.until(
      'the namespace is gone',
      async () => !(await plane.request('GET', '/api/v1/namespaces')).includes(`"${namespace}"`),
    );
    compact();
  }

  before(async function () {
    skipWithout(this, kubernetesMissing() ?? etcdBinariesMissing());
    ensureBuilt();
    etcd = await EtcdTrio.startSecured('3.5', { names: ['n1'] });
    plane = await ControlPlane.on(etcd);
    await plane.start(CONTROLLERS);
  });
  after(async () => {
    await shipper?.end();
    await plane?.stop();
    await etcd?.end();
  });

  it(`comes back after a compaction, with its UIDs, and is still there ${WATCHED_SECONDS} s later`, async () => {
    const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
    await create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', 'widgets.example.com', {
      spec: { group: 'example.com', scope: 'Namespaced', names: { plural: 'widgets', kind: 'Widget' }, versions },
    });
    await create('/api/v1/namespaces', 'shop');
    await deploy('web');
    for (const name of ['db', 'retired']) await create(`${SHOP}/secrets`, name, { stringData: { password: 'old' } });
    const night = path.join(etcd.root, 'night.db');
    tool(['snapshot', 'save', '-o', night, ...etcd.words]);

    await deploy('api');
    await plane.request('PUT', `${SHOP}/secrets/db`, { metadata: { name: 'db' }, stringData: { password: 'new' } });
    await plane.request('DELETE', `${SHOP}/secrets/retired`);
    const widget = { apiVersion: 'example.com/v1', kind: 'Widget' };
    await plane.until('a widget', () => create(WIDGETS, 'blue', widget).then(Boolean));
    await plane.until('four pods', async () => (await get(`${SHOP}/pods`)).items.length === 4);
    const objects = await listObjects();
    assert.equal(objects.length, 12);

    await deleteAndCompact('shop');

    const { resources } = tool(['inspect', 'keys', night, '--namespace', 'shop']).data;
    assert.ok(resources.some(({ name }: { name: string }) => name === 'secrets'));
    const words = [
      'kv',
      'restore',
      '--namespace',
      'shop',
      '--source',
      night,
      path.join(etcd.root, 'n1'),
      '--binary',
      ETCD,
    ];
    const ran = runCli([...words, ...etcd.words, '--execute'], { cwd: etcd.root });
    // A ReplicaSet starts new pods before its old ones are back, and on a busy machine it may keep either.
    assert.equal(ran.code, /^ {2}gone /m.test(ran.stdout) ? 8 : 0, ran.stdout + ran.stderr);
    await pause(WATCHED_SECONDS * 1000);
    const isCompared = (object: string): boolean => !/"name":"\w+-\w+-\w+"/.test(object);
    assert.deepEqual((await listObjects()).filter(isCompared), objects.filter(isCompared));
  });

  it('is not called restored if the garbage collector deletes an object again', async () => {
    const [yard, file] = ['/api/v1/namespaces/yard', path.join(etcd.root, 'yard.db')];
    await create('/api/v1/namespaces', 'yard');
    const { uid } = JSON.parse(await create(`${yard}/configmaps`, 'owner')).metadata;
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid }];
    await plane.request('POST', `${yard}/secrets`, { metadata: { name: 'owned', ownerReferences } });
    tool(['snapshot', 'save', '-o', file, ...etcd.words]);
    await plane.request('DELETE', `${yard}/configmaps/owner`);
    await plane.until('the secret is gone', async () => (await get(`${yard}/secrets`)).items.length === 0);

    const words = ['kv', 'restore', '--source', file, ...etcd.words, '--journal', `${file}.journal`, '--execute'];
    const { data } = tool([...words, '--prefix', '/registry/secrets/yard/'], 8);
    assert.deepEqual([data.state, data.keys[0].action], ['incomplete', 'gone']);
    assert.equal(tool([...words, '--namespace', 'yard']).data.state, 'restored');
    assert.equal((await get(`${yard}/secrets`)).items.length, 1);

    await plane.request('POST', `${yard}/configmaps`, { metadata: { name: 'held', finalizers: ['example.com/hold'] } });
    await plane.request('DELETE', yard);
    await plane.until('the secret is gone', async () => (await get(`${yard}/secrets`)).items.length === 0);
    assert.equal(tool([...words, '--namespace', 'yard'], 4).error?.rule, 'namespace-terminating');
  });

  it('comes back from a repository whose newest snapshot was taken after the delete and a compaction', async () => {
    const [depot, repo] = ['/api/v1/namespaces/depot', path.join(etcd.root, 'repo')];
    const secret = (name: string, password: string) => ({ metadata: { name }, stringData: { password } });
    const save = () => tool(['snapshot', 'save', '--repo', repo, ...etcd.words]);
    async function listDepot(): Promise<unknown[]> {
      const lists = await Promise.all(
        ['secrets', 'configmaps', 'serviceaccounts'].map((kind) => get(`${depot}/${kind}`)),
      );
      return [await get(depot), ...lists.flatMap(({ items }) => items)].map(
        ({ metadata: { name, uid, deletionTimestamp }, data }) => ({ name, uid, deletionTimestamp, data }),
      );
    }
    await create('/api/v1/namespaces', 'depot');
    for (const name of ['db', 'retired']) await plane.request('POST', `${depot}/secrets`, secret(name, 'old'));
    const appliedIndex = async () => JSON.parse(ctl('endpoint', 'status', '-w', 'json'))[0].Status.raftAppliedIndex;
    shipper = new RunningShipper({ directories: [path.join(etcd.root, 'n1')], words: etcd.words, appliedIndex }, repo);
    await shipper.event('snapshot');

    await create(`${depot}/configmaps`, 'early', { data: { size: '1' } });
    await plane.request('DELETE', `${depot}/secrets/retired`);
    save();
    await create(`${depot}/configmaps`, 'late', { data: { size: '2' } });
    await plane.request('PUT', `${depot}/secrets/db`, secret('db', 'new'));
    await plane.until('a service account', async () => (await get(`${depot}/serviceaccounts`)).items.length === 1);
    const objects = await listDepot();
    assert.equal(objects.length, 5);
    await deleteAndCompact('depot');
    await shipper.catchUp();
    save();

    const words = ['kv', 'restore', '--repo', repo, '--namespace', 'depot', ...etcd.words];
    const done = tool([...words, '--journal', path.join(etcd.root, 'journal'), '--execute']);
    assert.deepEqual(done.findings, []);
    await plane.until('the objects', async () => (await listDepot()).length === objects.length);
    assert.deepEqual(await listDepot(), objects);

    // At this target, the nearest snapshot holds the object only with its deletion mark.
    const stuck = `${depot}/configmaps/stuck`;
    await plane.request('POST', `${depot}/configmaps`, {
      metadata: { name: 'stuck', finalizers: ['example.com/hold'] },
    });
    await plane.request('DELETE', stuck);
    compact();
    save();
    const until = String(await appliedIndex());
    await plane.request('PUT', stuck, { metadata: { ...(await get(stuck)).metadata, finalizers: [] } });
    await shipper.catchUp();
    const { keys } = tool([...words, '--until', until]).data;
    assert.equal(keys.find(({ key }: { key: string }) => key.endsWith('/stuck')).action, 'create');
  });
});
