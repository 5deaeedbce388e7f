// The commands that read and recover data directories whose data is mostly their log.
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { bytesField, EtcdWalWriter } from '../../helpers/etcd-wal-writer.ts';
import { identityOf, NativeWriter, threeMembers } from '../../helpers/native-writer.ts';
import { writeRaftWal } from '../../helpers/raft-wal-writer.ts';
import { writeEtcdMember, writeEtcdSnapshot, writeRaftDb } from '../inputs.ts';
import { ANY_VERDICT, type Part, type Trial } from './trial.ts';

const VALUE = Buffer.alloc(512, 'v');
const BATCH = 1000;

function writeWalMember(directory: string, entries: number): void {
  const count = Math.ceil(entries / BATCH);
  const segments = Array.from({ length: count }, (_, id) => {
    const batch = Array.from({ length: BATCH }, (_, at) => ({ index: id * BATCH + at + 1, term: 2, data: VALUE }));
    return { id, baseIndex: id * BATCH + 1, batches: [batch], sealed: id < count - 1, sizeLimit: 1 << 20 };
  });
  writeRaftWal(path.join(directory, 'raft/wal'), { segments, currentTerm: 2 });
}

async function writeNativeMember(directory: string, entries: number): Promise<void> {
  const writer = await NativeWriter.create(directory, identityOf('n1'), threeMembers(['n1']));
  for (let first = 0; first < entries; first += BATCH) {
    const pairs = Array.from({ length: BATCH }, (_, at) => [`bench/${first + at}`, VALUE] as const);
    await writer.puts(2, pairs, { commit: 1 + first + BATCH });
  }
  await writer.close();
}

const STORES: Record<string, (directory: string, entries: number) => unknown> = {
  etcd: (directory, entries) => writeEtcdMember(directory, (entries * 640) / 1e6),
  'raft-boltdb': (directory, entries) => writeRaftDb(directory, (entries * 660) / 1e6),
  'raft-wal': writeWalMember,
  native: writeNativeMember,
};

/** Recovers the directory `m1` in place, and takes that back. */
export async function recoverMember(
  trial: Trial,
  product: string,
  input: string,
  meanwhile = async () => {},
): Promise<void> {
  // The only voter of a cluster needs no recovery.
  const reason = ['--override', 'quorum-present', ...(product === 'etcd' ? ['--new-cluster-id', 'new'] : [])];
  const inCase = ['plan.json', '--case', 'case'];
  await trial.measure(`recover plan, ${input}`, ['m1', ...reason, '-o', ...inCase]);
  const { planId, cluster } = JSON.parse(fs.readFileSync(trial.at('plan.json'), 'utf8'));
  const consent = ['--confirm', cluster.clusterId ?? planId];
  await trial.measure(`recover apply --execute, ${input}`, [...inCase, ...consent]);
  await meanwhile();
  await trial.measure(`recover undo --execute, ${input}`, inCase);
}

async function readLog(store: string, entries: number, trial: Trial): Promise<void> {
  await STORES[store]!(trial.at('m1'), entries);
  fs.cpSync(trial.at('m1'), trial.at('m2'), { recursive: true });
  await trial.measure('inspect member', ['m1'], ANY_VERDICT);
  await trial.measure('inspect log --json', ['m1']);
  await trial.measure('inspect fsck', ['a=m1', 'b=m2'], ANY_VERDICT);
  // The generated raft-wal names no members, and its recovery is that of raft-boltdb.
  if (store === 'raft-wal') return;
  if (store === 'native') await rekey(trial);
  if (store !== 'etcd') return recoverMember(trial, store, 'a long log');
  await trial.measure('inspect log --tail 5', ['m1']);
  await trial.measure('inspect membership --history', ['m1']);
  await trial.measure('inspect timeline', ['a=m1', 'b=m2'], ANY_VERDICT);
  await trial.measure('recover compare', ['a=m1', 'b=m2'], ANY_VERDICT);
  await trial.measure('recover pick', ['m1'], ANY_VERDICT);
  await trial.measure('recover collect', ['m1', '-o', 'm1.evidence.json']);
  await trial.measure('inspect evidence', ['m1.evidence.json']);
  await trial.measure('doctor host', ['m1', '--no-write'], ANY_VERDICT);
  execFileSync('tar', ['-cf', 'm1.tar', 'm1'], { cwd: trial.root });
  await trial.measure('inspect member, an archive', ['m1.tar'], ANY_VERDICT);
  await trial.measure('recover fence --execute', ['m2']);
  await recoverMember(trial, store, 'a long log', async () => {
    for (const name of ['status', 'report', 'show'])
      await trial.measure(`recover ${name}`, ['plan.json', '--case', 'case']);
  });
}

async function rekey(trial: Trial): Promise<void> {
  fs.writeFileSync(trial.at('keys'), `${crypto.randomBytes(32).toString('base64')}\n`, { mode: 0o600 });
  const member = { clusterId: 'c1', member: { id: 'n1' }, dataDir: 'm2', listen: '127.0.0.1:1', join: true };
  const config = { ...member, insecureLoopback: true, encryption: { keyFile: 'keys' } };
  fs.writeFileSync(trial.at('n1.json'), JSON.stringify(config));
  await trial.measure('node rekey', ['--config', 'n1.json']);
}

/** A member of etcd whose log deletes its keys in ranges of five. */
async function readDeletes(keys: number, trial: Trial): Promise<void> {
  const [index, db] = [2 * keys, trial.at('m1/member/snap/db')];
  fs.mkdirSync(path.dirname(db), { recursive: true });
  fs.truncateSync(db, writeEtcdSnapshot(db, keys, 32, index).bytes - 32);
  const log = new EtcdWalWriter(trial.at('m1/member/wal'));
  const purged = log.file;
  log.cut(index + 1);
  const key = (n: number): string => `/bench/key-${String(n).padStart(10, '0')}`;
  for (let n = 0; n < keys / 5; n++) {
    const range = Buffer.concat([bytesField(1, key(5 * n)), bytesField(2, key(5 * n + 5))]);
    log.entry({ term: 2, index: index + n + 1, data: bytesField(5, range) });
  }
  log.state(2, '1', index + keys / 5);
  log.close(4096);
  fs.rmSync(purged);
  await trial.measure('inspect history --tail 5, a delete for five keys', ['m1', '--prefix', '/bench/']);
  await trial.measure('inspect keys, a delete for five keys', ['m1']);
}

export const MEMBER_PARTS: Part[] = [
  ...Object.keys(STORES).map((product): Part => ({
    ...{ name: 'members', product, usual: 10_000, unit: 'entries' },
    work: (entries, trial) => readLog(product, entries, trial),
  })),
  { name: 'deletes', product: 'etcd', usual: 5000, unit: 'keys', work: readDeletes },
];
