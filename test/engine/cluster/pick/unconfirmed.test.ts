import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import { examine } from '../../../../src/engine/cluster/pick/pick.ts';
import { copyMember, unpackMember } from '../../../helpers/corpus.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { only, overwrite, writeLog } from '../../products/etcd/disk/small-log.ts';
import { writeBolt } from '../../../helpers/bbolt-writer.ts';

const pickFrom = (...places: string[]) =>
  examine(
    places.map((place) => collectEvidence(etcdReader.read(place, {}), { label: path.basename(place), tool: 'test' })),
  );

describe('an etcd member whose log and db cannot confirm each other', () => {
  let member = '';
  const part = (name: string): string => path.join(member, 'member', name);
  afterEach(() => fs.rmSync(path.dirname(member), { recursive: true, force: true }));

  function makeOnlyVoter(): Map<number, number> {
    member = path.join(temporaryDirectory('unconfirmed-'), 'a');
    for (const name of ['snap', 'wal']) fs.mkdirSync(part(name), { recursive: true });
    return writeLog(part('wal'));
  }

  it('has an unknown loss if its made log breaks off and the db is missing', () => {
    const offsets = makeOnlyVoter();
    assert.equal(pickFrom(member).report.loss.verdict, 'none');
    fs.truncateSync(only(part('wal')), (offsets.get(15) ?? 0) + 100);
    const { source, loss, nothingToRecover } = pickFrom(member).report;
    assert.deepEqual([source, loss.verdict, nothingToRecover], ['a', 'unknown', undefined]);
  });

  it('has a possible loss if its made log is intact and the db is unreadable', () => {
    makeOnlyVoter();
    fs.writeFileSync(part('snap/db'), Buffer.alloc(8192, 7));
    const { loss } = pickFrom(member).report;
    assert.deepEqual([loss.verdict, loss.proof, loss.safeTo], ['possible', 'conditional', 21]);
  });

  it('has a possible loss if only its made db holds the entries of a zeroed page', () => {
    const offsets = makeOnlyVoter();
    const applied = Buffer.alloc(8);
    applied.writeUInt32BE(21, 4);
    const self = [Buffer.from('1'), Buffer.from('{"id":1,"peerURLs":["http://a:2380"],"name":"a"}')] as const;
    writeBolt(part('snap/db'), [
      { name: 'key', items: [] },
      { name: 'members', items: [self] },
      { name: 'meta', items: [[Buffer.from('consistent_index'), applied]] },
    ]);
    assert.equal(pickFrom(member).report.loss.verdict, 'none');
    overwrite(only(part('wal')), offsets.get(8) ?? 0, Buffer.alloc(4096));
    const { report, proof } = pickFrom(member);
    assert.deepEqual([report.loss.verdict, proof.isStateUnchecked, report.loss.safeTo], ['possible', true, 21]);
  });

  it('has an unchecked state if its log is missing', () => {
    member = copyMember('etcd/healthy-3530', 'n1');
    const isUnchecked = (...others: string[]): boolean =>
      pickFrom(member, ...others).findings.some(({ rule }) => rule === 'state-unchecked');
    assert.equal(isUnchecked(), false);
    fs.rmSync(part('wal'), { recursive: true });
    assert.deepEqual([isUnchecked(), isUnchecked(unpackMember('etcd/healthy-3530', 'n2'))], [true, false]);
  });
});
