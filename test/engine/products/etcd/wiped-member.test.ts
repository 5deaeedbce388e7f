import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { ConfiguredServer } from '../../../../src/engine/live/host-checks.ts';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { hostChecks } from '../../../../src/engine/products/etcd/host-checks.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

/** What etcd 3.5.16 left behind when it was started on an emptied directory, and panicked. */
const CAPTURED = path.resolve(import.meta.dirname, '../../../../fixtures/cases/etcd-read/wiped-and-restarted.tar.gz');

describe('an etcd member that was wiped and started again', () => {
  it('is reported, and doctor host advises to replace it', async () => {
    const place = temporaryDirectory('raft-inspector-wiped-');
    execFileSync('tar', ['-xzf', CAPTURED, '-C', place]);
    const data = etcdReader.read(place, { depth: 'full' });
    fs.rmSync(place, { recursive: true });
    assert.deepEqual(
      data.findings.map(({ rule }) => rule),
      ['joined-without-data'],
    );
    const settings = {
      name: 'e3',
      'initial-cluster': 'e1=http://a:1,e3=http://c:1',
      'initial-cluster-state': 'existing',
    };
    const server: Partial<ConfiguredServer> = {
      settings: new Map(Object.entries(settings)),
      locate: () => null,
      fetch: async () => JSON.stringify([{ name: 'e3', peerURLs: ['http://c:1'] }]),
    };
    const { checks } = await hostChecks.compare(server as ConfiguredServer, data);
    assert.match(checks.find(({ ok }) => ok === false)?.fix ?? '', /member replace e3 e3 http:/);
  });
});
