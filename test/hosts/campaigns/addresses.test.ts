import assert from 'node:assert/strict';
import { type Bed, useBed } from '../bed/bed.ts';
import { ownFlags } from '../recover-product.ts';
import {
  assertFullStrength,
  assertSurvivesRestart,
  ATTESTED,
  previewAndExecute,
  recoverRun,
  writeKeys,
} from '../run-helpers.ts';

function packData(bed: Bed, n: number): Promise<string> {
  return bed.root(n, 'tar -C "$1" --sparse -czf - . | base64', bed.installer.dataDir);
}

/** Replaces the data of a stopped host. */
async function unpackData(bed: Bed, n: number, archive: string): Promise<void> {
  const script = 'find "$0" -mindepth 1 -delete && base64 -d | tar -C "$0" -xzpf -';
  const { code, stderr } = await bed.spawn(n, 'root', ['sh', '-c', script, bed.installer.dataDir], { input: archive })
    .ended;
  assert.equal(code, 0, stderr);
}

/** Moves the data of a stopped host to a spare one, as when a cloud volume is attached to a new machine. */
async function moveDisk(bed: Bed, from: number, to: number): Promise<void> {
  const { name, settings } = bed.installer;
  await bed.stopService(from);
  await unpackData(bed, to, await packData(bed, from));
  await bed.powerOff(from);
  // Vault takes its id from its settings, and its data does not record it.
  if (name === 'vault')
    await bed.root(to, `grep -rl node_id ${settings} | xargs sed -i 's/node_id = .*/node_id = "${bed.name(from)}"/'`);
}

async function recoverOn(bed: Bed, hosts: readonly number[], keys: Record<string, string>, more: string[] = []) {
  const flags = [...ownFlags(bed), ...ATTESTED, ...more];
  const preview = await recoverRun(bed, flags, hosts);
  assert.deepEqual([preview.code, preview.data.situation], [0, 'recover'], preview.said);
  const result = await recoverRun(bed, [...flags, '--execute', '--confirm', preview.data.confirm], hosts);
  await assertFullStrength(bed, result, keys, hosts);
  await assertSurvivesRestart(bed, keys, hosts);
  return { preview: preview.data, result: result.data };
}

for (const product of ['etcd', 'consul', 'nomad', 'vault', 'native'] as const)
  describe(`recover run: ${product} at new addresses`, function () {
    this.timeout(900_000);
    const bed = useBed({ product, spares: 3 });
    const spares = [4, 5, 6];
    let isUsed = false;
    beforeEach(async () => {
      if (isUsed) await bed().reset();
      isUsed = true;
    });

    it("recovers from a survivor's disk on a new machine", async () => {
      const keys = await writeKeys(bed(), 'one', 3);
      await bed().readAll(3);
      await Promise.all([1, 2].map((n) => bed().powerOff(n)));
      await moveDisk(bed(), 3, 4);
      const { preview } = await recoverOn(bed(), spares, keys);
      assert.match(preview.risks.join('\n'), new RegExp(`The member on ${bed().name(4)} is recorded at`));
    });

    it('recovers a whole cluster whose addresses have changed, without loss', async () => {
      const keys = await writeKeys(bed(), 'all', 1);
      await Promise.all(bed().members.map((n) => bed().stopService(n)));
      for (const n of bed().members) await moveDisk(bed(), n, n + 3);
      const { preview, result } = await recoverOn(bed(), spares, keys);
      assert.match(result.events.find(({ step }) => step === 'start')?.detail ?? '', /\.service was enabled/);
      assert.match(preview.summary, /addresses that have changed/);
      assert.deepEqual([preview.loss.verdict, preview.oldVoters], ['none', null]);
    });
  });

describe('recover run: a moved disk of etcd', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'etcd', spares: 1, electionMs: 500 });

  it('keeps its committed writes beside two older copies that form a majority', async () => {
    const bed = getBed();
    const early = await writeKeys(bed, 'early', 3);
    const copies = new Map<number, string>();
    for (const n of [1, 2]) {
      await bed.stopService(n);
      copies.set(n, await packData(bed, n));
      await bed.startService(n);
      await bed.waitHealthy();
    }
    const keys = { ...early, ...(await writeKeys(bed, 'late', 3)) };
    await moveDisk(bed, 3, 4);
    for (const [n, archive] of copies) {
      await bed.stopService(n);
      await unpackData(bed, n, archive);
    }
    const { preview } = await recoverOn(bed, [1, 2, 4], keys);
    assert.deepEqual([preview.source, preview.loss.verdict], [bed.name(4), 'possible']);
  });
});

describe('recover run: a single member of etcd that serves at a new address', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'etcd', hosts: 1, spares: 3, electionMs: 500 });

  it('takes new members after the member update that the refusal prints', async () => {
    const [bed, hosts] = [getBed(), [2, 3, 4]];
    const keys = await writeKeys(bed, 'one', 1);
    await moveDisk(bed, 1, 2);
    await bed.startService(2);
    await bed.put('one-1', keys['one-1']!, 2);
    const refused = await recoverRun(bed, [], hosts);
    assert.equal(refused.code, 4, refused.said);
    const [advice] = /raft-inspector member update .*/.exec(refused.data.obstacles?.[0]?.hint ?? '') ?? [];
    assert.ok(advice !== undefined, refused.said);
    const preview = await bed.laptop(advice);
    assert.equal(preview.code, 0, preview.stdout + preview.stderr);
    const [next] = /raft-inspector member update .*--execute.*/.exec(preview.stdout + preview.stderr) ?? [];
    assert.ok(next !== undefined, preview.stdout + preview.stderr);
    const updated = await bed.laptop(next);
    assert.equal(updated.code, 0, updated.stdout + updated.stderr);
    await assertFullStrength(bed, await previewAndExecute(bed, 'replace', [], hosts), keys, hosts);
    await assertSurvivesRestart(bed, keys, hosts);
  });
});

describe('recover run: a moved disk of Vault, with a template on a host that has two addresses', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'vault', spares: 3 });

  it('asks for --self-address, recovers at that address, and warns of the two old voters', async () => {
    const [bed, hosts] = [getBed(), [4, 5, 6]];
    const keys = await writeKeys(bed, 'one', 3);
    await bed.waitHealthy();
    await Promise.all([1, 2].map((n) => bed.powerOff(n)));
    await moveDisk(bed, 3, 4);
    const template = '{{ GetAllInterfaces | include `network` `10.77.0.0/24` | attr `address` }}';
    await bed.root(
      4,
      'sed -i "$1" /etc/vault.d/vault.hcl',
      `s#^cluster_addr.*#cluster_addr = "https://${template}:8201"#`,
    );
    await bed.root(4, 'ip address add 172.17.0.1/32 dev lo');
    const refused = await recoverRun(bed, ownFlags(bed), hosts);
    assert.notEqual(refused.code, 0, refused.said);
    assert.match(refused.data.obstacles?.[0]?.hint ?? '', /^Add --self-address with the peer address of vault-4/);
    const flags = ['--self-address', `${bed.address(4)}:8201`];
    const { preview, result } = await recoverOn(bed, hosts, keys, flags);
    assert.equal(preview.oldVoters?.voters.length, 2);
    for (const line of preview.oldVoters.warning) assert.ok(result.risks.includes(line), line);
  });
});
