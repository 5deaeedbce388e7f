import assert from 'node:assert/strict';
import { type Bed, useBed } from '../bed/bed.ts';
import { ownFlags } from '../recover-product.ts';
import { assertFullStrength, assertSurvivesRestart, recoverRun, writeKeys } from '../run-helpers.ts';

/** Moves the data of a stopped host to a spare one, as when a cloud volume is attached to a new machine. */
async function moveDisk(bed: Bed, from: number, to: number): Promise<void> {
  const { dataDir, name, settings } = bed.installer;
  await bed.stopService(from);
  const archive = await bed.root(from, 'tar -C "$1" --sparse -czf - . | base64', dataDir);
  const { code, stderr } = await bed.spawn(to, 'root', ['sh', '-c', 'base64 -d | tar -C "$0" -xzpf -', dataDir], {
    input: archive,
  }).ended;
  assert.equal(code, 0, stderr);
  await bed.powerOff(from);
  // Vault takes its id from its settings, and its data does not record it.
  if (name === 'vault')
    await bed.root(to, `grep -rl node_id ${settings} | xargs sed -i 's/node_id = .*/node_id = "${bed.name(from)}"/'`);
}

async function recoverOn(bed: Bed, hosts: readonly number[], keys: Record<string, string>) {
  const preview = await recoverRun(bed, ownFlags(bed), hosts);
  assert.deepEqual([preview.code, preview.data.situation], [0, 'recover'], preview.said);
  const flags = [...ownFlags(bed), '--execute', '--confirm', preview.data.confirm];
  const result = await recoverRun(bed, flags, hosts);
  await assertFullStrength(bed, result, keys, hosts);
  await assertSurvivesRestart(bed, keys, hosts);
  return { preview: preview.data, result: result.data };
}

for (const product of ['etcd', 'consul', 'nomad', 'vault', 'native'] as const)
  describe(`recover run: ${product} at new addresses`, function () {
    this.timeout(900_000);
    const bed = useBed({ product, spares: 3 });
    const spares = [4, 5, 6];

    it("recovers from a survivor's disk on a new machine, and warns of the two old voters", async () => {
      const keys = await writeKeys(bed(), 'one', 3);
      await bed().readAll(3);
      await Promise.all([1, 2].map((n) => bed().powerOff(n)));
      await moveDisk(bed(), 3, 4);
      const { preview, result } = await recoverOn(bed(), spares, keys);
      assert.match(preview.risks.join('\n'), new RegExp(`The member on ${bed().name(4)} is recorded at`));
      assert.equal(preview.oldVoters?.voters.length, 2);
      for (const line of preview.oldVoters.warning) assert.ok(result.risks.includes(line), line);
    });

    it('recovers a whole cluster whose addresses have changed, without loss', async () => {
      await bed().reset();
      const keys = await writeKeys(bed(), 'all', 1);
      await Promise.all(bed().members.map((n) => bed().stopService(n)));
      for (const n of bed().members) await moveDisk(bed(), n, n + 3);
      const { preview } = await recoverOn(bed(), spares, keys);
      assert.match(preview.summary, /addresses that have changed/);
      assert.deepEqual([preview.loss.verdict, preview.oldVoters], ['none', null]);
    });
  });
