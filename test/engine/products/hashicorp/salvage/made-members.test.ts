import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Donor } from '../../../../../src/engine/disk/recovery-target.ts';
import { CheckFailedError } from '../../../../../src/engine/errors.ts';
import type { Salvage } from '../../../../../src/engine/model/salvage.ts';
import { salvageTarget } from '../../../../../src/engine/products/hashicorp/salvage/target.ts';
import { findLeaf, overwrite, zeroPages } from '../../../../helpers/bolt-damage.ts';
import { layVaultDisk, type MadeVault } from '../../../../helpers/vault-disks.ts';
import { type MadeDisk, removeDisks, writeDisk } from '../../../workflows/recover/made-disks.ts';
import { decisionFor, removeAll, scratch, sourceAt } from '../recover/recover-directory.ts';
import { examine } from './salvage-directory.ts';

describe('salvage of Consul (made data)', () => {
  after(removeDisks);
  const examineWith = (runs: MadeDisk['runs'], snapshots: MadeDisk['snapshots'] = []) =>
    examine(writeDisk('c', { runs, snapshots, currentTerm: 2, consul: { nodeId: 'node-1' } }));

  it('ends at the snapshot if the log ends before it, and otherwise with the log', async () => {
    for (const [last, index, words] of [
      [15, 20, /No later entry/],
      [25, 25, /written again from entries 21\.\.25/],
    ] as const) {
      const { result, lastEntry, method } = (await examineWith([[2, 1, last]], [{ term: 2, index: 20 }])) as Salvage;
      assert.deepEqual([result, lastEntry], ['exact', { term: 2, index }]);
      assert.match(method[0]!, words);
    }
  });

  it('is hopeless if more than a million entries are in neither', async () => {
    const results = [];
    for (const first of [1_000_004, 1_000_005])
      results.push(
        (
          await examineWith([
            [2, 1, 3],
            [2, first, first],
          ])
        ).result,
      );
    assert.deepEqual(results, ['partial', 'hopeless']);
  });
});

describe('the other members in a salvage of Vault (made data)', () => {
  const made: MadeVault = { first: 40, applied: 100, last: 200 };
  const lay = (other: MadeVault): Donor => ({ kind: 'member', label: 'v2', path: layVaultDisk(scratch(), other) });
  let data = '';

  beforeEach(() => {
    data = layVaultDisk(scratch(), made);
    const log = path.join(data, 'raft/raft.db');
    zeroPages(log, findLeaf(log, 'logs', 'logical/key-155').id);
  });
  after(removeAll);

  it('are not the base unless they have applied the entries of a hole', async () => {
    const alone = (await examine(data)) as Salvage;
    assert.match(alone.method.join(' '), /The writes of entries 101\.\.200 are applied/);
    for (const last of [60, 120]) assert.deepEqual(await examine(data, lay({ first: last - 1, last })), alone);
  });

  it('give nothing if their last entry is of another term than in the log', async () => {
    const { result, method } = (await examine(data, lay({ first: 189, last: 190, nextTermAt: 185 }))) as Salvage;
    assert.equal(result, 'partial');
    assert.match(method.at(-1)!, /entry 190 is of another term/);
  });

  it('must hold the same values when the result is built', async () => {
    const donor = lay({ first: 189, last: 190 });
    const source = sourceAt(data);
    const { parameters } = await salvageTarget.draft(
      source,
      decisionFor(source, { serverId: 'v1', salvage: { donors: [donor], login: null } }),
    );
    // The log begins after the write of this key, so only the digest of the plan can show a change of its value.
    const file = path.join(donor.path, 'vault.db');
    const at = fs.readFileSync(file).indexOf('logical/key-33') + 60;
    overwrite(file, at, Buffer.of(fs.readFileSync(file)[at]! ^ 1));
    await assert.rejects(salvageTarget.build({ dataDir: data, into: scratch(), parameters }), CheckFailedError);
  });
});
