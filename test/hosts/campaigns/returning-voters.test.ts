// Two of three voters are switched off, the cluster is rebuilt without them, and they come back with their old data.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { productNamed } from '../../../src/engine/products/index.ts';
import { shellQuote } from '../../../src/engine/model/shell-quote.ts';
import { pause } from '../../helpers/pause.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { ownFlags } from '../recover-product.ts';
import { assertFullStrength, previewAndExecute, recoverRun, writeKeys } from '../run-helpers.ts';

type Rebuild = 'recover' | 'restore';

/** Unblocked voters show their effect within ten seconds. */
const WATCH_MS = 15_000;
/** What a server of hashicorp/raft logs when it obeys an old voter, or takes one back. */
const OLD_VOTER_IN_LOG =
  /clearing log suffix.*|leader(?:-address)?=10\.77\.0\.1[12]:|Add\w+ .*server-addr=10\.77\.0\.1[12]:/;

/** A cluster that was rebuilt on host 3, and grown onto the other `hosts`. */
class NewCluster {
  private keys: Record<string, string> = {};
  private startedAt = 0;
  /** The notes under the result of the run. */
  notes: readonly string[] = [];

  constructor(
    readonly bed: Bed,
    readonly hosts: number[],
  ) {}

  /** The old voters have writes that the new cluster lacks, and the new cluster has writes that they lack. */
  async rebuild(how: Rebuild, more: readonly string[] = []): Promise<void> {
    const { bed, hosts } = this;
    this.keys = await writeKeys(bed, 'before', 3);
    await waitFor('host 3 to have the keys', async () => isDeepStrictEqual(await bed.readAll(3), this.keys));
    const flags = [
      ...(more.includes('--unseal-command') ? [] : ownFlags(bed)),
      '--target-members',
      String(hosts.length),
      '--skip-rehearsal',
      ...more,
    ];
    if (how === 'restore') {
      const saved = await bed.cli(['snapshot', 'save', '-o', 'night.snap', ...bed.hostFlags()]);
      assert.equal(saved.code, 0, saved.stdout + saved.stderr);
      flags.push('--snapshot', 'night.snap');
    }
    await bed.waitHealthy();
    await bed.powerOff(3);
    await writeKeys(bed, 'lost', 1);
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    await (how === 'restore' ? bed.wipe(3) : bed.powerOn(3, { services: false }));
    const result = await previewAndExecute(bed, how, flags, hosts);
    await assertFullStrength(bed, result, this.keys, hosts);
    this.notes = result.data.risks;
    await this.write('after');
    this.startedAt = Math.ceil(Date.now() / 1000);
  }

  async write(prefix: string): Promise<void> {
    Object.assign(this.keys, await writeKeys(this.bed, prefix, 3));
  }

  /** Everything that shows an influence of the old voters. An election does not, since a busy machine causes those. */
  async disturbances(): Promise<string[]> {
    const { bed, hosts } = this;
    const found: string[] = [];
    await waitFor('health', () => bed.installer.checkHealth(bed, hosts), WATCH_MS, 1000).catch(() =>
      found.push('the healthy voters are not the planned ones'),
    );
    for (const n of hosts) {
      const keys = await waitFor('keys', () => bed.installer.readAll(bed, n), WATCH_MS, 1000).catch(() => null);
      const lacks = Object.keys(this.keys).filter((key) => keys?.[key] === undefined);
      const gained = Object.keys(keys ?? {}).filter((key) => !(key in this.keys));
      if (keys === null) found.push(`${bed.name(n)} cannot be read`);
      else if (!isDeepStrictEqual(keys, this.keys))
        found.push(`${bed.name(n)} lacks [${lacks.join()}] and has gained [${gained.join()}]`);
      const log = await bed.root(n, `journalctl -o cat -u ${bed.installer.service} --since @${this.startedAt}`);
      const line = OLD_VOTER_IN_LOG.exec(log)?.[0];
      if (line !== undefined) found.push(`${bed.name(n)} logs "${line}"`);
    }
    return found;
  }

  async assertUndisturbed(prefix: string): Promise<void> {
    await pause(WATCH_MS);
    await this.write(prefix);
    assert.deepEqual(await this.disturbances(), []);
  }

  /** Adds the old hosts again, which may be running. They hold writes of their own, which may be a conflict. */
  async takeBack(): Promise<void> {
    const { bed } = this;
    const all = [1, 2, ...this.hosts];
    const flags = ownFlags(bed);
    const { data } = await recoverRun(bed, flags, all);
    const keep = data.situation === 'conflict' ? ['--keep', bed.name(3)] : [];
    await assertFullStrength(bed, await previewAndExecute(bed, 'replace', [...flags, ...keep], all), this.keys, all);
  }
}

async function switchOn(bed: Bed, n: number): Promise<void> {
  await bed.powerOn(n);
  await bed.installer.afterStart?.(bed, n);
}

/** Runs the command that a screen ends with, and returns the screen of that. */
async function runNext(bed: Bed, words: readonly string[]): Promise<string> {
  const { next } = JSON.parse((await bed.cli([...words, '--json'])).stdout);
  const own = words[1] === 'undo' ? [] : ownFlags(bed);
  const { code, stdout, stderr } = await bed.laptop([next[0], ...own.map(shellQuote)].join(' '));
  assert.equal(code, 0, stdout + stderr);
  return stdout.replaceAll(/\s+/g, ' ');
}

async function askDoctor(bed: Bed, hosts: readonly number[]) {
  const { code, stdout } = await bed.cli(['doctor', ...bed.hostFlags(hosts), '--json']);
  const { data, next } = JSON.parse(stdout);
  return {
    code,
    next,
    cause: data.diagnosis?.cause,
    said: stdout,
    check: data.checks?.find(({ name }: { name: string }) => name === 'old-voters'),
  };
}

const blockedOn = async (bed: Bed, n: number): Promise<string[]> =>
  [...new Set((await bed.root(n, 'nft list ruleset')).match(/(?<=saddr )[\d.]+/g))].toSorted();

for (const name of ['vault', 'consul', 'nomad', 'etcd', 'native'] as const)
  for (const [rebuild, first] of [
    ['recover', [3]],
    ['restore', [3, 4]],
  ] as const)
    describe(`${name} after ${rebuild}, with the defaults`, function () {
      this.timeout(900_000);
      this.bail(true);
      const getBed = useBed({ product: name, spares: first.length });
      const { areIgnored } = productNamed(name).recovery.returningVoters[rebuild];
      const later = first.at(-1)! + 1;
      let cluster: NewCluster;

      before(() => (cluster = new NewCluster(getBed(), [...first])).rebuild(rebuild));

      it('blocks the old voters on a member that is added later', async () => {
        const bed = getBed();
        cluster.hosts.push(later);
        await runNext(bed, ['member', 'add', bed.name(later), ...bed.hostFlags(cluster.hosts)]);
        for (const n of cluster.hosts)
          assert.deepEqual(await blockedOn(bed, n), areIgnored ? [] : [bed.address(1), bed.address(2)]);
      });

      it('outlasts a reboot of every member, and the return of the old majority', async () => {
        const bed = getBed();
        await Promise.all(cluster.hosts.map((n) => bed.powerOff(n)));
        await Promise.all(cluster.hosts.map((n) => bed.powerOn(n)));
        // The unit of a spare is not enabled.
        await Promise.all(cluster.hosts.map((n) => bed.startService(n)));
        await bed.waitHealthy(cluster.hosts);
        const { check, said } = await askDoctor(bed, cluster.hosts);
        assert.equal(check?.ok, true, said);
        await Promise.all([switchOn(bed, 1), switchOn(bed, 2)]);
        // Old members of etcd stop when the recovered member tells them that they were removed.
        if (name !== 'etcd' || rebuild === 'restore') await bed.put('old', 'the old cluster serves', 1);
        await cluster.assertUndisturbed('later');
      });

      if (name !== 'etcd' || rebuild === 'restore')
        it('leaves the old voters their data, and doctor names them', async () => {
          const bed = getBed();
          assert.equal((await bed.readAll(1))['lost-1'], 'value 1');
          const { code, cause, check, said } = await askDoctor(bed, cluster.hosts);
          assert.deepEqual([code, cause], [3, 'old-voter-back'], said);
          for (const n of [1, 2]) assert.ok(check.detail.includes(bed.address(n)), check.detail);
        });

      if (rebuild === 'recover')
        it('takes the old hosts back, and leaves no block', async () => {
          const bed = getBed();
          await cluster.takeBack();
          for (const n of [1, 2, ...cluster.hosts])
            assert.equal(
              await bed.root(n, 'nft list ruleset; find /etc/systemd /var/lib/raft-inspector /run -name "*block_*"'),
              '',
            );
        });
    });

describe('Consul after a recovery with --no-block-old-voters', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'consul' });

  it('is disturbed by the old voters', async () => {
    const bed = getBed();
    const cluster = new NewCluster(bed, [3]);
    await cluster.rebuild('recover', ['--no-block-old-voters']);
    assert.deepEqual(await blockedOn(bed, 3), []);
    await Promise.all([switchOn(bed, 1), switchOn(bed, 2)]);
    await waitFor('a disturbance', async () => (await cluster.disturbances()).length > 0);
  });
});

describe('old voters of Vault that return during the run', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'vault' });

  it('do not reach the new cluster, and are named at its end', async () => {
    const bed = getBed();
    const cluster = new NewCluster(bed, [3]);
    const hold = `touch ~/waiting; until [ -e ~/back ]; do sleep 0.2; done; vault operator unseal $(cat ~/unseal.key)`;
    const rebuilding = cluster.rebuild('recover', ['--unseal-command', hold]);
    await Promise.race([rebuilding, waitFor('the start', () => fs.existsSync(bed.laptopPath('waiting')), 300_000)]);
    await Promise.all([1, 2].map((n) => switchOn(bed, n)));
    await bed.laptop('touch back');
    await rebuilding;
    assert.match(cluster.notes[0] ?? '', /Old voters have come back during this run: vault-1 .* vault-2 /);
    await cluster.assertUndisturbed('blocked');
  });
});

describe('the block of a recovered Consul', function () {
  this.timeout(900_000);
  this.bail(true);
  const getBed = useBed({ product: 'consul', spares: 1 });
  const OWN_RULE = 'priority 8 unreachable to 10.77.0.99';

  let cluster: NewCluster;
  before(() => (cluster = new NewCluster(getBed(), [3])).rebuild('recover'));

  it('is set again by the command of doctor after a reload of the firewall', async () => {
    const bed = getBed();
    await bed.root(3, 'nft flush ruleset');
    const { code, cause, next, said } = await askDoctor(bed, [3]);
    assert.deepEqual([code, cause], [3, 'block-uneven'], said);
    await runNext(bed, next[0].split(' ').slice(1));
    assert.deepEqual(await blockedOn(bed, 3), [bed.address(1), bed.address(2)]);
    assert.equal((await askDoctor(bed, [3])).check.ok, true);
  });

  it('lets a member join while the old majority serves at the addresses of its retry_join', async () => {
    const bed = getBed();
    await Promise.all([switchOn(bed, 1), switchOn(bed, 2)]);
    await bed.put('old', 'the old cluster serves', 1);
    cluster.hosts.push(4);
    await runNext(bed, ['member', 'add', bed.name(4), ...bed.hostFlags(cluster.hosts)]);
    await cluster.assertUndisturbed('later');
  });

  it('is lifted by member add only for the host that it adds, together with a rule of 0.5.0', async () => {
    const bed = getBed();
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    await bed.root(3, `ip rule add ${OWN_RULE}; ip rule add priority 7 unreachable to ${bed.address(1)}`);
    const keys = await bed.readAll(3);
    await bed.powerOn(1, { services: false });
    const add = ['member', 'add', bed.name(1), ...bed.hostFlags([1, 3, 4])];
    const preview = (await bed.cli(add)).stdout.replaceAll(/\s+/g, ' ');
    assert.match(preview, /Lift its block as an old voter on consul-3 and consul-4\..* Block the old voters /);
    assert.match(await runNext(bed, add), /Its block as an old voter was lifted on consul-3 and consul-4\./);
    for (const n of [1, 3, 4]) assert.deepEqual(await blockedOn(bed, n), [bed.address(2)]);
    assert.deepEqual((await bed.root(3, 'ip rule')).match(/[\d.]+(?= unreachable)/g), ['10.77.0.99']);
    await bed.waitHealthy([1, 3, 4]);
    assert.deepEqual(await bed.readAll(1), keys);
  });

  it('is lifted by recover undo, so that the old cluster gets its member back', async () => {
    const bed = getBed();
    await bed.reset();
    await new NewCluster(bed, [3]).rebuild('recover');
    assert.match(await runNext(bed, ['recover', 'undo']), /consul-3 no longer blocks 10\.77\.0\.11 or /);
    assert.deepEqual(await blockedOn(bed, 3), []);
    await Promise.all([switchOn(bed, 1), switchOn(bed, 2), bed.startService(3)]);
    await bed.waitHealthy();
    assert.equal((await bed.readAll(3))['lost-1'], 'value 1');
  });
});
