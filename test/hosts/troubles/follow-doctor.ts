// An operator who types `doctor`, and then only what the tool prints.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import type { Envelope } from '../../helpers/cli.ts';
import { type Bed, type BedOptions, useBed, waitFor } from '../bed/bed.ts';
import { keepFailedServers } from '../bed/products/hashicorp.ts';
import { KUBEADM_INSTALLER } from '../bed/products/kubeadm.ts';
import { writeKeys } from '../run-helpers.ts';
import { type Breakage, BREAKAGES, type Troubled } from './breakages.ts';
import { SYMPTOMS } from './symptoms.ts';

/** A directory that gets the log and the diagnosis of each case. */
const LOGS = process.env['RAFT_INSPECTOR_KEEP_LOGS'];
const UNSEAL = /vault operator unseal -address\S* ?\S*:8200'?/g;

export async function doctor(bed: Bed, cluster = bed.hostFlags()): Promise<Envelope<DoctorReport> & { said: string }> {
  const { stdout, stderr } = await bed.cli(['doctor', ...cluster, '--json']);
  const answer = JSON.parse(stdout) as Envelope<DoctorReport>;
  return { ...answer, said: JSON.stringify([answer.data?.diagnosis, answer.error, answer.findings], null, 1) + stderr };
}

/** Types a line, the unseal commands that it prints, and its next steps up to the one that carries out its preview. */
export async function type(bed: Bed, line: string, followsUp = true): Promise<void> {
  // The key is an argument here, because the test has no terminal to type it into.
  const running = bed.spawnOnLaptop(['sh', '-c', line.replaceAll(UNSEAL, `$& ${bed.secret('unseal-key')}`)]);
  let typed = 0;
  const unseal = async (): Promise<boolean> => {
    const asked = running.stderr.match(UNSEAL)?.[typed];
    if (asked !== undefined) await type(bed, asked).then(() => (typed += 1));
    return running.hasEnded;
  };
  await waitFor(line, unseal, 300_000, 100);
  const { code, stdout, stderr } = await running.ended;
  // A supervisor can start the repaired server between the preview and its execution, and it may not serve yet.
  if (code === 7 && stderr.includes('hosts-changed')) return type(bed, line.replace(/ --execute.*/, ''));
  assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
  const next = /^Next: (.*(?:\n +\S.*)*)/m.exec(stderr)?.[1]?.split(/\n +/) ?? [];
  const last = followsUp ? next.findIndex((step) => step.includes(' --execute')) : -1;
  for (const [at, step] of next.slice(0, last + 1).entries()) await type(bed, step, at === last);
}

/** A preview that `doctor` prints as its first command must neither refuse nor be without a next step. */
async function assertHasWork(bed: Bed, line: string): Promise<void> {
  const { code, stdout, stderr } = await bed.laptop(`${line} --json`);
  assert.equal(code, 0, stdout + stderr);
  assert.notDeepEqual(JSON.parse(stdout).next, [], stdout);
}

/** A bed that is made anew only after a test has failed, because every other test ends with a healthy cluster. */
export function useHealingBed(product: BedOptions['product'], more: Partial<BedOptions> = {}): () => Bed {
  const bed = useBed({ product, electionMs: 2000, ...more });
  beforeEach(() => keepFailedServers(bed()));
  afterEach(async function () {
    if (this.currentTest?.state === 'failed') await bed().reset();
  });
  return bed;
}

/** @param meanwhile Further checks of the broken cluster. */
export async function breakAndRepair(bed: Bed, breakage: Breakage, meanwhile?: () => Promise<void>): Promise<void> {
  const { cause, title, make, byHand, asksEndpoints, fails, hasRemedy, refusesWrites, staysIdle, says } = breakage;
  const product = bed.installer.name;
  const keys = await writeKeys(bed, 'kept', 3);
  await make(bed);
  // This waits for the election, if the broken server was the leader.
  if (!refusesWrites && !staysIdle && !['majority-lost', 'quota-full'].includes(cause))
    await bed.put('kept-1', keys['kept-1']!, 1);

  const { exit, data, next, said } = await doctor(bed, asksEndpoints && ['--endpoint', bed.endpoint(1)]);
  if (LOGS !== undefined) {
    const logs = await Promise.all(bed.members.map((n) => bed.log(n, 400)));
    fs.appendFileSync(path.join(LOGS, `${product}.log`), logs.join(''));
    fs.appendFileSync(path.join(LOGS, `${product}.ndjson`), `${JSON.stringify([title, data?.diagnosis, next])}\n`);
  }
  assert.equal(data?.diagnosis?.cause, cause, said);
  if (says !== undefined) assert.match(JSON.stringify(data.diagnosis), says);
  assert.notEqual(exit.code, 0, said);
  assert.ok(next.length > 0 || byHand !== undefined, said);
  if (next[0]?.includes('recover run') && byHand === undefined) await assertHasWork(bed, next[0]);
  if (fails !== undefined)
    assert.deepEqual([exit.code, data.checks?.find(({ name }) => name === fails)?.ok], [3, false], said);
  if (hasRemedy) assert.deepEqual([next.length, /usual repair has been made/.test(said)], [1, true], said);
  if (!asksEndpoints) assert.doesNotMatch(JSON.stringify(data), /<hosts>/);
  await meanwhile?.();
  await byHand?.(bed);
  if (breakage.endsAtRemedy) {
    assert.match(next.at(-1)!, /^raft-inspector recover run --host \S+$/, said);
    for (const line of next.slice(0, -1)) await type(bed, line);
    await bed.startService(3);
    return bed.waitHealthy();
  }
  for (const line of next) await type(bed, line.replace('upgrade run', '$& --soak 0s'));

  await bed.waitHealthy();
  for (const n of bed.members) assert.deepEqual(await bed.readAll(n), keys, bed.name(n));
  // A server with one of the milder faults looks healthy to its own client.
  await waitFor('the diagnosis to end', async () => {
    const after = await doctor(bed);
    assert.equal(after.data.diagnosis, null, after.said);
  });
  await breakage.cleanUp?.(bed);
}

export function describeTroubles(product: Troubled): void {
  describe(`from doctor to a repaired ${product}`, function () {
    this.timeout(600_000);
    const theBed = useHealingBed(product === 'kubeadm' ? KUBEADM_INSTALLER : product);

    for (const each of [...SYMPTOMS, ...BREAKAGES].filter(({ products }) => products.includes(product)))
      it(`${each.cause}: ${each.title}${each.products[0] === product ? '' : `, as on ${each.products[0]}`}`, () =>
        breakAndRepair(theBed(), each));

    it('finds nothing wrong afterwards', async () => {
      await writeKeys(theBed(), 'kept', 3);
      // A server that has just joined needs a moment, and a busy machine may rightly be found slow.
      await waitFor(
        'a healthy report',
        async () => {
          const { exit, data, said } = await doctor(theBed());
          assert.deepEqual([exit.code, data.diagnosis, data.hosts?.length], [0, null, 3], said);
        },
        120_000,
      );
    });
  });
}
