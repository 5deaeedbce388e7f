import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { listData } from '../../src/engine/sites/data/listing.ts';
import { PartialCopy } from '../../src/engine/sites/data/partial-copy.ts';
import { productNamed } from '../../src/engine/products/index.ts';
import { buildAhead, stageResult } from '../../src/engine/operations/install/on-host.ts';
import { rehearseOnHost, whyNotOnHost } from '../../src/engine/operations/rehearse/on-host.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { etcdBinaries, etcdBinariesMissing, type EtcdMinor } from '../helpers/etcd-binaries.ts';
import { dataOn, readFiles } from '../helpers/host-data.ts';
import { copyWithoutReserve, planFromCopy, SMALL_LIMITS } from '../helpers/partial-copy.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('a rehearsal of etcd on a stand-in for its host', function () {
  this.timeout(180_000);
  let root = '';
  before(function () {
    const mayIsolate = spawnSync('unshare', ['-n', 'true']).status === 0;
    skipWithout(this, etcdBinariesMissing() ?? (mayIsolate ? null : 'this user cannot make a network namespace'));
  });
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-host-rehearsal-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** @param isRecovered If false, the staged files are the old ones, which still need the two other members. */
  async function rehearse(minor: EtcdMinor, name: string, isRecovered: boolean, bumpRevision: number | null = null) {
    const data = dataOn(copyWithoutReserve(unpackMember(name, 'n1'), path.join(root, 'data')));
    const server = { host: data.host, product: productNamed('etcd'), program: [`${etcdBinaries(minor)}/etcd`] };
    const [before, listing] = [readFiles(data.dataDir), await listData(data)];
    const options = { caseDir: root, changeId: 'a', partial: new PartialCopy(path.join(root, 'copy'), SMALL_LIMITS) };
    const plan = await planFromCopy(data, root, options.partial, { bumpRevision });
    const built = isRecovered
      ? await buildAhead(plan, data, options)
      : { directory: options.partial.directory, files: [] };
    assert.equal(await whyNotOnHost(server, listing), null);
    assert.match((await whyNotOnHost({ ...server, program: null }, listing)) ?? '', /program was not found/);
    const staged = await stageResult(plan, listing, built, options);
    const report = await rehearseOnHost(plan, server, listing, staged.files, isRecovered ? 60_000 : 3000);
    await staged.discard();
    assert.deepEqual(readFiles(data.dataDir), before);
    assert.deepEqual(fs.readdirSync(data.dataDir), ['.raft-inspector', 'member']);
    return report;
  }

  for (const [minor, name] of [
    ['3.3', 'etcd/quorum-loss-33'],
    ['3.4', 'etcd/quorum-loss-34'],
    ['3.5', 'etcd/quorum-loss-3516'],
  ] as const)
    it(`passes with etcd ${minor}`, async () => {
      const { verdict, detail, server } = await rehearse(minor, name, true);
      assert.deepEqual([verdict, server?.startsWith(`etcd ${minor}.`)], ['pass', true], detail);
    });

  it('fails on damage in a part of the log that was not read', async () => {
    const { verdict, detail } = await rehearse('3.5', 'etcd/bit-flip-3516', true, 0);
    assert.deepEqual([verdict, /crc mismatch/.test(detail)], ['fail', true], detail);
  });

  it('does not pass on data that still needs other members', async () => {
    const { verdict, detail } = await rehearse('3.5', 'etcd/quorum-loss-3516', false);
    assert.deepEqual([verdict, /did not serve/.test(detail)], ['unverifiable', true], detail);
  });
});
