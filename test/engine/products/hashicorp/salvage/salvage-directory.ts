import assert from 'node:assert/strict';
import path from 'node:path';
import type { Donor } from '../../../../../src/engine/disk/recovery-target.ts';
import type { Hopeless, Salvage } from '../../../../../src/engine/model/salvage.ts';
import { salvageSchema } from '../../../../../src/engine/model/salvage-schema.ts';
import { salvageTarget } from '../../../../../src/engine/products/hashicorp/salvage/target.ts';
import { decisionFor, failed, recover, type Recovered, scratch, sourceAt } from '../recover/recover-directory.ts';
import { copyTree } from '../../../../helpers/copy-tree.ts';

export function copyOf(directory: string): string {
  const copy = path.join(scratch(), 'data');
  copyTree(directory, copy);
  return copy;
}

export function examine(directory: string, ...donors: Donor[]): Promise<Salvage | Hopeless> {
  return salvageTarget.examine(sourceAt(directory), { donors, login: null });
}

export function isServed(directory: string): boolean {
  return salvageTarget.serves(sourceAt(directory));
}

/** Examines, builds and checks. The result has to be a member without any fault. */
export async function salvage(directory: string, ...donors: Donor[]): Promise<Recovered & { found: Salvage }> {
  const examined = await examine(directory, ...donors);
  assert.notEqual(examined.result, 'hopeless', JSON.stringify(examined));
  const source = sourceAt(directory);
  const serverId = source.reading.report.memberId ?? 'v1';
  const result = await recover(
    source,
    decisionFor(source, { serverId, salvage: { donors, login: null } }),
    salvageTarget,
  );
  assert.deepEqual(failed(result.checks), []);
  assert.equal(result.reading.report.health, 'ok');
  return { ...result, found: salvageSchema.parse(examined) };
}
