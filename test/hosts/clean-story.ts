// The changes of a quarter on one cluster of etcd, each of which leaves files behind.
import assert from 'node:assert/strict';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import { pause } from '../helpers/pause.ts';
import { ROOT } from '../helpers/cli.ts';
import { type Bed, LAPTOP, waitFor } from './bed/bed.ts';
import { HostOperator, NEXT_RELEASE } from './command-cases.ts';
import { assertPassed, envelopeOf, previewDrill } from './drill-on-bed.ts';
import { previewAndExecute, writeKeys } from './run-helpers.ts';

export async function replaceMember(bed: Bed): Promise<void> {
  const operator = new HostOperator(bed);
  await writeKeys(bed, 'before-replacement', 2);
  const confirmed = await operator.confirmed();
  await bed.stopService(2);
  await operator.run('member replace', 'etcd-2', 'etcd-2', ...confirmed);
  await bed.waitHealthy();
}

export async function upgrade(bed: Bed): Promise<void> {
  const operator = new HostOperator(bed);
  const [to = ''] = /\d+\.\d+\.\d+/.exec(await bed.root(1, `${NEXT_RELEASE}/etcd --version`)) ?? [];
  await Promise.all(bed.hosts.map((n) => bed.root(n, `ln -sfn ${NEXT_RELEASE}/etcd /usr/bin/etcd`)));
  await operator.run('upgrade run', '--to', to, '--soak', '0s', ...(await operator.confirmed()));
  await bed.waitHealthy();
}

export async function drill(bed: Bed): Promise<void> {
  assertPassed(envelopeOf(await bed.cli((await previewDrill(bed, 'quorum-loss-3')).execute)));
  await bed.waitHealthy();
}

/** Two machines are replaced by empty ones, so the loss is possible. */
export async function recover(bed: Bed): Promise<RunReport> {
  await writeKeys(bed, 'before-recovery', 3);
  await Promise.all([1, 2].map((n) => bed.stopService(n)));
  await Promise.all([1, 2].map((n) => bed.root(n, 'rm -r /var/lib/etcd/member')));
  const { code, data, said } = await previewAndExecute(bed, 'recover');
  assert.equal(code, 0, said);
  await bed.waitHealthy();
  return data;
}

/** Afterwards, the keys `dropped-…` are only in the data that was set aside. */
export async function rewind(bed: Bed): Promise<RunReport> {
  const shipper = bed.spawnCli(['snapshot', 'follow', ...bed.hostFlags(), '--repo', 'repo', '--timeout', '10m']);
  const sinceMs = Date.now();
  const completeAt = async (): Promise<number> =>
    Date.parse(JSON.parse((await bed.cli(['doctor', '--repo', 'repo', '--json'])).stdout).data.protection.completeAt);
  const untilShipped = (ms: number) =>
    waitFor('a complete backup', async () => (await completeAt()) > ms, 120_000, 1000);
  let time: string;
  try {
    await shipper.waitForOutput(/"snapshot"/);
    await untilShipped(sinceMs);
    await pause(1000);
    time = new Date().toISOString();
    await pause(1000);
    await writeKeys(bed, 'dropped', 1);
    await untilShipped(Date.now());
  } finally {
    await shipper.kill();
  }
  const flags = ['--repo', 'repo', '--before', time, '--replace', bed.members.map((n) => bed.name(n)).join()];
  const { code, data, said } = await previewAndExecute(bed, 'restore', flags);
  assert.equal(code, 0, said);
  await bed.waitHealthy();
  return data;
}

/** All files and links of a machine that outlast a reboot. */
export async function listFiles(bed: Bed, n: number): Promise<string[]> {
  const places = n === LAPTOP ? '/home /tmp /var/tmp' : '/etc /home /root /opt /tmp /var /var/lib/etcd';
  // Node keeps that cache itself.
  const { stdout } = await bed.tryRoot(n, `find ${places} -xdev ! -type d ! -path '*/node-compile-cache/*'`);
  // The machines share the checkout, which may be below /tmp or /home.
  return [...new Set(stdout.split('\n').filter((file) => file !== '' && !file.startsWith(`${ROOT}/`)))].toSorted();
}
