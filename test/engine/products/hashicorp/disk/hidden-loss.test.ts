import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { boltCounter } from '../../../../../src/engine/formats/bbolt/bytes.ts';
import { rewriteBolt } from '../../../../../src/engine/formats/bbolt/write/fresh-file.ts';
import { findCommandFault } from '../../../../../src/engine/products/hashicorp/disk/msgpack-log.ts';
import { raftBoltdbReader } from '../../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { LOG_TYPE } from '../../../../../src/engine/products/hashicorp/disk/raft-log.ts';
import { encodeMsgpackLog } from '../../../../../src/engine/products/hashicorp/write/msgpack-bytes.ts';
import { assessMember } from '../../../../../src/engine/cluster/disks/verdict.ts';
import { SNAPSHOT_INDEX, unpackConsul } from '../../../../helpers/broken-consul.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { zeroPage } from '../../../../helpers/vault-disks.ts';

describe('losses in raft.db that leave its structure intact', () => {
  let [directory, file] = ['', ''];
  beforeEach(() => {
    directory = unpackConsul(temporaryDirectory('hidden-loss-'));
    file = path.join(directory, 'raft/raft.db');
  });
  afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

  /** Keeps the entries before `index`, and stores `data` as that entry. */
  function endLogWith(index: number, data: Buffer): void {
    const { term } = raftBoltdbReader.read(directory, {}).report.lastEntry;
    const key = boltCounter(index);
    rewriteBolt(file, `${file}.new`, 'raft.db', {
      logs: {
        *edit(items) {
          for (const item of items) if (Buffer.compare(item[0], key) < 0) yield item;
          yield [key, encodeMsgpackLog({ index, term, type: LOG_TYPE.command, data }, 'absent', 0)];
        },
      },
    });
    fs.renameSync(`${file}.new`, file);
  }

  function judged(): [rules: string[], isWhole: boolean] {
    const { report, findings } = raftBoltdbReader.read(directory, {});
    const rules = findings.filter(({ severity }) => severity !== 'info').map(({ rule }) => rule);
    return [rules, assessMember(report, findings).isWhole];
  }

  it("a log that ends before the only server's own snapshot is an older copy", () => {
    endLogWith(SNAPSHOT_INDEX - 3, Buffer.from('x'));
    assert.deepEqual(judged(), [['log-older-than-snapshot'], false]);
    const [snapshot] = raftBoltdbReader.read(directory, {}).report.snapshots;
    fs.rmSync(path.join(directory, snapshot?.file ?? '', 'state.bin'));
    assert.ok(judged()[0].includes('log-older-than-snapshot'), 'also if the state of the snapshot is lost');
  });

  it('a page of zeros inside a large entry is damage', () => {
    endLogWith(SNAPSHOT_INDEX + 5, Buffer.alloc(20_000, 'large'));
    assert.deepEqual(judged(), [[], true]);
    zeroPage(file, fs.readFileSync(file).indexOf('largelarge') + 8192);
    assert.deepEqual(judged(), [['log-damage'], false]);
  });

  it('a command that does not decode is damage', () => {
    const command = (length: string): Buffer => Buffer.from(`\x02\x82\xa5Token${length}\xa2Op\xa3set`, 'latin1');
    endLogWith(SNAPSHOT_INDEX + 5, command('\xa0'));
    assert.deepEqual(judged(), [[], true]);
    endLogWith(SNAPSHOT_INDEX + 5, command('\xa1'));
    assert.deepEqual(judged(), [['log-damage'], false]);
  });

  it('a made command of Nomad that has lost the name of its variable field is damage', () => {
    const faultWith = (field: string): string | null => {
      const data = Buffer.from(`\x32\x82\xa2Op\xa3set\xa3${field}\x80`, 'latin1');
      return findCommandFault(
        { index: 1, term: 1, type: LOG_TYPE.command, data, extensions: null, appendedAt: null },
        'nomad',
      );
    };
    assert.deepEqual([faultWith('Var'), faultWith('Rar')], [null, 'it has no field Var']);
  });

  it('a large value of zeros is intact', () => {
    endLogWith(SNAPSHOT_INDEX + 5, Buffer.alloc(20_000));
    assert.deepEqual(judged(), [[], true]);
  });
});
