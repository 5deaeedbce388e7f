// The commands that read a snapshot, and a member whose data is mostly its state.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { writeEtcdSnapshot } from '../inputs.ts';
import * as inputs from '../restore-inputs.ts';
import { recoverMember } from './members.ts';
import type { Part, Trial } from './trial.ts';

const IDENTITY = ['--id', crypto.randomUUID(), '--address', '127.0.0.1:8300'];

type Write = (file: string, keys: number) => Promise<string>;
const byBytes =
  (write: typeof inputs.writeVaultSnapshot): Write =>
  (file, keys) =>
    write(file, keys * inputs.VALUE_BYTES);

/** The prefix is that of all keys, for the products whose keys can be read without a server. */
const PRODUCTS: Record<string, { write: Write; prefix?: string }> = {
  etcd: { write: async (file, keys) => (writeEtcdSnapshot(file, keys, inputs.VALUE_BYTES), file), prefix: '/bench/' },
  consul: { write: byBytes(inputs.writeConsulSnapshot), prefix: 'bench/' },
  nomad: { write: byBytes(inputs.writeNomadSnapshot) },
  vault: { write: byBytes(inputs.writeVaultSnapshot) },
  native: { write: byBytes(inputs.writeNativeSnapshot), prefix: '0' },
};

async function readSnapshot(product: string, keys: number, trial: Trial): Promise<void> {
  const { write, prefix } = PRODUCTS[product]!;
  const file = await write(trial.at('saved'), keys);
  fs.copyFileSync(file, trial.at('later'));
  await trial.measure('snapshot verify', [file]);
  await trial.measure('snapshot inspect', [file]);
  await trial.measure('snapshot diff', [file, 'later']);
  if (prefix !== undefined) {
    await trial.measure('inspect keys --json', [file, '--limit', String(2 * keys)]);
    await trial.measure('inspect history --tail 5', [file, '--prefix', prefix]);
  }
  await trial.measure('snapshot restore --execute', [file, '--into', 'm1', ...(product === 'etcd' ? [] : IDENTITY)]);
  await trial.measure('inspect member, a large state', ['m1']);
  await recoverMember(trial, product, 'a large state');
  if (product !== 'etcd') return;
  await trial.measure('snapshot list', [file, 'later']);
  const binary = ['--binary', path.join(etcdBinaries('3.5'), 'etcd')];
  await trial.measure('snapshot rehearse', [file, ...binary]);
  await trial.measure('recover rehearse', ['plan.json', '--case', 'case', ...binary]);
}

export const SNAPSHOT_PARTS = Object.keys(PRODUCTS).map((product): Part => ({
  ...{ name: 'snapshots', product, usual: 10_000, unit: 'keys' },
  work: (keys, trial) => readSnapshot(product, keys, trial),
}));
