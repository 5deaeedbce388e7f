import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { undoDataChange } from '../../../../src/engine/sites/data.ts';
import { listData } from '../../../../src/engine/sites/data/listing.ts';
import { PartialCopy } from '../../../../src/engine/sites/data/partial-copy.ts';
import { FileSource } from '../../../../src/engine/system/file-source.ts';
import { AbsentBytesError, partialOf, readRange } from '../../../../src/engine/system/partial-file.ts';
import { applyOnHost } from '../../../../src/engine/operations/install/on-host.ts';
import { corpusCases, unpackCase, unpackMember } from '../../../helpers/corpus.ts';
import { dataOn, metered, readFiles, writeFiles } from '../../../helpers/host-data.ts';
import { compareWithFullCopy, copyWithoutReserve, planFromCopy, SMALL_LIMITS } from '../../../helpers/partial-copy.ts';
import { localHost } from '../../../helpers/local-host.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

const CONSUL_ID = '5a898d6a-a0f4-4e29-8865-e01ca3b1129a';

describe('a partial copy of the data on a host', function () {
  this.timeout(600_000);
  let root = '';
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-partial-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  function hostWith(name: string, member: string): string {
    const dataDir = copyWithoutReserve(unpackMember(name, member), path.join(root, 'data'));
    // The corpus has only the Raft data of Consul.
    return name.startsWith('consul') ? writeFiles(dataDir, { 'node-id': CONSUL_ID }) : dataDir;
  }

  for (const [what, name, member, over] of [
    ['records that are appended to the log of etcd', 'etcd/quorum-loss-3516', 'n1', {}],
    ['a raised revision', 'etcd/quorum-loss-3614', 'n1', { bumpRevision: 1000 }],
    ['a snapshot of Consul', 'consul/quorum-loss-187', 'consul-2', {}],
  ] as const)
    it(`gives the same plan and the same files as a full copy: ${what}`, async () => {
      const { unread, refusal } = await compareWithFullCopy(hostWith(name, member), root, over);
      assert.deepEqual([refusal, unread.length > 0], [undefined, true]);
    });

  for (const name of corpusCases())
    it(`decides as from a full copy for each member of ${name}`, async () => {
      const top = unpackCase(name);
      for (const member of fs.readdirSync(top).filter((each) => fs.statSync(path.join(top, each)).isDirectory()))
        for (const over of name.startsWith('etcd') ? [{}, { bumpRevision: 1000 }] : [{}]) {
          const place = fs.mkdtempSync(path.join(root, `${member}-`));
          await compareWithFullCopy(copyWithoutReserve(path.join(top, member), path.join(place, 'data')), place, over);
          fs.rmSync(place, { recursive: true });
        }
    });

  it('refuses to read what is absent, and fetches it for a reader that has ignored the error', async () => {
    const dataDir = hostWith('etcd/quorum-loss-3516', 'n1');
    const copy = new PartialCopy(path.join(root, 'copy'), SMALL_LIMITS);
    await copy.update(await listData(dataOn(dataDir)));
    const read = (top: string): Buffer => {
      using source = FileSource.open(path.join(top, 'member/snap/db'));
      return source.read(20_000, 100);
    };
    assert.throws(() => read(copy.directory), AbsentBytesError);
    const careless = (): Promise<Buffer | null> =>
      Promise.resolve(copy.directory)
        .then(read)
        .catch(() => null);
    await copy.update(await listData(dataOn(dataDir)));
    assert.deepEqual(await copy.read(careless), read(dataDir));
    assert.equal(copy.wantEverything(), true);
    await copy.read(careless);
    assert.deepEqual(
      [copy.unread, readFiles(copy.directory)['member/snap/db']],
      [[], readFiles(dataDir)['member/snap/db']],
    );
  });

  it('fetches again only the pieces that have changed, and finds the new end of the content', async () => {
    const content = crypto.randomBytes(2 << 20);
    const dataDir = writeFiles(path.join(root, 'data'), { 'member/snap/db': content });
    const file = path.join(dataDir, 'member/snap/db');
    fs.truncateSync(file, 4 << 20);
    const { host, take } = metered(localHost());
    const copy = new PartialCopy(path.join(root, 'copy'), { smallBytes: 1 << 19, stepBytes: 8192 });
    const local = path.join(copy.directory, 'member/snap/db');
    const update = async () => copy.update(await listData({ ...dataOn(dataDir), host }));
    await update();
    await copy.read(() => partialOf(local)!.want(0, 1 << 20));
    for (const at of [5000, (3 << 20) + 7]) {
      const fd = fs.openSync(file, 'r+');
      fs.writeSync(fd, 'changed', at);
      fs.closeSync(fd);
    }
    take();
    await update();
    assert.equal(take().fetched, 128 * 1024);
    const { held, origin } = partialOf(local)!;
    assert.deepEqual([held.ranges, origin.contentEnd], [[[0, 1 << 20]], (3 << 20) + 65_536]);
    assert.ok(readRange(local, [0, 1 << 20]).equals(readRange(file, [0, 1 << 20])));
  });

  it('has the host search a file with grep or with csplit, and fetches the file if it has neither', async () => {
    const db = Buffer.concat([Buffer.alloc(9000, 1), Buffer.from('\0\n\x07needle'), Buffer.alloc(9000, 255)]);
    const dataDir = writeFiles(path.join(root, 'data'), { 'member/snap/db': db });
    const search = async (...missing: string[]) => {
      const programs = fs.mkdtempSync(path.join(root, 'programs-'));
      for (const name of missing) fs.writeFileSync(path.join(programs, name), '#!/bin/sh\nexit 127\n', { mode: 0o755 });
      const host = localHost('db-1', { PATH: `${programs}:${process.env['PATH']}` });
      const copy = new PartialCopy(path.join(programs, 'copy'), SMALL_LIMITS);
      await copy.update(await listData(dataOn(dataDir, { host })));
      const ask = (pattern: string) => partialOf(path.join(copy.directory, 'member/snap/db'))?.search(pattern);
      return [await copy.read(() => [String.raw`^.\(pin\|needle\)`, '^needle'].map(ask)), copy.unread.length];
    };
    assert.deepEqual(await search('csplit'), [['yes', 'no'], 1]);
    assert.deepEqual(await search('grep'), [['yes', 'no'], 1]);
    assert.deepEqual(await search('grep', 'csplit'), [[undefined, undefined], 0]);
  });

  it('changes nothing if a part that was not read has changed since the plan, and is undone otherwise', async () => {
    const data = dataOn(hostWith('etcd/quorum-loss-3516', 'n1'));
    const [caseDir, db] = [path.join(root, 'case'), path.join(data.dataDir, 'member/snap/db')];
    const partial = new PartialCopy(path.join(root, 'copy'), SMALL_LIMITS);
    const stale = await planFromCopy(data, caseDir, partial, {});
    fs.writeFileSync(db, fs.readFileSync(db));
    const before = readFiles(data.dataDir);
    await assert.rejects(applyOnHost(stale, data, { caseDir, changeId: 'a', partial }), { rule: 'drift' });
    await applyOnHost(await planFromCopy(data, caseDir, partial, {}), data, { caseDir, changeId: 'a', partial });
    assert.notDeepEqual(readFiles(data.dataDir), before);
    assert.equal(fs.existsSync(path.join(caseDir, 'backups')), false);
    await undoDataChange(data, 'a');
    assert.deepEqual(readFiles(data.dataDir), before);
  });
});
