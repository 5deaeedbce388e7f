import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { FileSource } from '../../../../../src/engine/system/file-source.ts';
import { readSnapFile } from '../../../../../src/engine/products/etcd/disk/snap-file.ts';
import {
  replaceClusterPart,
  holdsV2Keys,
  findSpans,
  v2ClusterJson,
  v2StoreJson,
} from '../../../../../src/engine/products/etcd/write/v2-store.ts';
import { writeSnapFile } from '../../../../../src/engine/products/etcd/write/snap-file.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const MEMBER = { id: 'a1', name: 'n1', peerUrls: ['http://h1:2380'], clientUrls: [] };
const POSITION = { term: 2, index: 9 };
const CONF_STATE = { voters: ['a1'], learners: [] };

describe('values of a long JSON document', () => {
  const document = {
    text: 'a "b": {"Root": 1} \\ \\" }',
    Root: { list: [{ Children: 0 }, 'Children'], Children: { '0': { '1': 'deep' }, '1': { Children: {} }, '10': 7 } },
    last: [1, 2],
  };
  const json = Buffer.from(JSON.stringify(document));
  const paths = ['Root/Children/0', 'Root/Children/1/Children', 'Root/Children/10', 'last', 'text', 'Root/none'];

  for (const size of [1, 2, 7, 1000]) {
    it(`are found in chunks of ${size}`, () => {
      const chunks = Array.from({ length: Math.ceil(json.length / size) }, (_, i) =>
        json.subarray(i * size, (i + 1) * size),
      );
      const found = [...findSpans(chunks, paths)].map(([name, { from, to }]) => [
        name,
        json.toString('utf8', from, to),
      ]);
      assert.deepEqual(Object.fromEntries(found), {
        text: JSON.stringify(document.text),
        'Root/Children/0': '{"1":"deep"}',
        'Root/Children/1/Children': '{}',
        'Root/Children/10': '7',
        last: '[1,2]',
      });
    });
  }
});

describe('a v2 store that is taken over', () => {
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-store-')));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it('keeps everything but the part about the cluster, and reads back', () => {
    const [old, made] = [path.join(root, 'old.snap'), path.join(root, 'made.snap')];
    const store = JSON.parse(v2StoreJson({ ...MEMBER, id: 'b2' }, ['c3'], '3.3.0')) as {
      Root: { Children: Record<string, { Children: object }> };
    };
    (store.Root.Children['1'] as { Children: object }).Children = { app: { Path: '/1/app', Value: 'größe "x"' } };
    writeSnapFile(old, POSITION, CONF_STATE, JSON.stringify(store));
    using source = FileSource.open(old);
    assert.equal(holdsV2Keys(source), true);
    const cluster = v2ClusterJson(MEMBER, ['b2'], '3.4.0');
    writeSnapFile(made, POSITION, CONF_STATE, replaceClusterPart(source, cluster));
    const read = readSnapFile(made, 'made.snap', { store: true });
    assert.deepEqual([read.problem, read.position, read.confState], [null, POSITION, CONF_STATE]);
    assert.deepEqual(
      [read.store?.members.map(({ id }) => id), read.store?.removed, read.store?.version],
      [['a1'], ['b2'], '3.4.0'],
    );
    assert.ok(fs.readFileSync(made).includes(JSON.stringify(store.Root.Children['1'])));
  });

  it('holds nothing where the v2 API was never used, and is refused where it is none', () => {
    const file = path.join(root, 'new.snap');
    writeSnapFile(file, POSITION, CONF_STATE, v2StoreJson(MEMBER, [], '3.5.0'));
    using source = FileSource.open(file);
    assert.equal(holdsV2Keys(source), false);
    fs.writeFileSync(path.join(root, 'odd.snap'), 'nothing of the kind');
    using odd = FileSource.open(path.join(root, 'odd.snap'));
    assert.throws(() => holdsV2Keys(odd), /does not begin like an etcd snapshot/);
  });
});
