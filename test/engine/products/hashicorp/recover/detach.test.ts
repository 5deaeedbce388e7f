import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import type { RecoveryPlan } from '../../../../../src/engine/model/plan.ts';
import { readResult } from '../../../../../src/engine/products/hashicorp/recover/result-checks.ts';
import { toRestoredCommand } from '../../../../../src/engine/products/hashicorp/recover/vault-leader.ts';
import { fingerprintTree } from '../../../../../src/engine/system/tree.ts';
import { applyPlan } from '../../../../../src/engine/operations/install/apply.ts';
import { OFFLINE_WORLD } from '../../../../../src/engine/operations/install/world.ts';
import { layVaultDisk, readLeaderRecords } from '../../../../helpers/vault-disks.ts';
import { planFor } from './plan-and-apply.ts';
import { removeAll, scratch } from './recover-directory.ts';

describe('a made Vault member that is recovered into another directory', () => {
  afterEach(removeAll);
  const apply = async (plan: RecoveryPlan, places: { into?: string; dataDir?: string }) =>
    (await applyPlan(plan, { caseDir: null, overrides: [], ...places }, OFFLINE_WORLD)).state;
  const lay = () => layVaultDisk(path.join(scratch(), 'v1'), { locksAt: [5, 58], applied: 55 });

  for (const isStateLost of [false, true])
    it(`names no active node, with a vault.db that is ${isStateLost ? 'rebuilt' : 'behind an election'}`, async () => {
      const source = lay();
      if (isStateLost) fs.truncateSync(path.join(source, 'vault.db'));
      const before = await fingerprintTree(source, {});
      const plan = await planFor([source]);
      const into = path.join(scratch(), 'copy');
      assert.equal(await apply(plan, { into }), 'applied');
      assert.deepEqual(readLeaderRecords(into), []);
      const { report, findings } = readResult(into);
      assert.deepEqual(
        findings.filter(({ rule }) => rule.startsWith('vault-state')),
        [],
      );
      assert.deepEqual(report.lastEntry, plan.outcome.lastEntry);
      assert.equal(await apply(plan, { into }), 'already-applied');
      assert.deepEqual(await fingerprintTree(source, {}), before);
    });
});

describe('made commands in the log of a restored Vault', () => {
  const operation = (type: number, key: string, ...more: Buffer[]) =>
    bytesField(1, Buffer.concat([varintField(1, type), bytesField(3, key), ...more]));
  const put = (key: string) => operation(2, key, bytesField(4, 'value'));

  it('delete the records of the active node, and keep unknown operations and fields', () => {
    const around = (middle: Buffer) => Buffer.concat([operation(64, 'a'), middle, put('b'), varintField(2, 7)]);
    for (const key of ['core/lock', 'core/leader/1'])
      assert.deepEqual(toRestoredCommand(around(put(key))), around(operation(1, key)));
  });

  it('stay as they are otherwise', () => {
    for (const command of [put('core/locked'), put('core/leader'), put('logical/core/lock'), Buffer.of(16)])
      assert.equal(toRestoredCommand(command), command);
  });
});
