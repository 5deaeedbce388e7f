// Two of three voters are switched off, the cluster is rebuilt without them, and they come back with their old data.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { productNamed } from '../../../src/engine/products/index.ts';
import { describeReturningVoters, isBlockCommand } from '../../../src/engine/workflows/recover/run/returning-voters.ts';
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
    readonly hosts: readonly number[],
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

  /** Runs commands on every host, as the operator would. */
  async type(commands: readonly string[]): Promise<void> {
    for (const n of this.hosts)
      for (const command of commands) await this.bed.client(['ssh', this.bed.name(n), command]);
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

  /** Lifts these blocks while the old majority serves. */
  async assertDisturbed(blocks: readonly string[]): Promise<void> {
    await this.type(blocks.map((line) => line.replace(' add ', ' del ')));
    // Behind the blocks, the autopilot of Consul or Nomad may have dropped host 3 from the old cluster. An old server then
    // looks for it again only when it starts.
    if (this.bed.installer.service !== 'vault') await this.bed.restart(1);
    await pause(WATCH_MS);
    const found = await waitFor('a disturbance', async () => {
      const now = await this.disturbances();
      return now.length > 0 && now;
    });
    console.log(found.map((line) => `      ${line}`).join('\n'));
  }

  /** Adds the old hosts again, whose servers are stopped. They hold writes of their own, which may be a conflict. */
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

for (const name of ['vault', 'consul', 'nomad', 'etcd', 'native'] as const)
  for (const [rebuild, hosts] of [
    ['recover', [3]],
    ['restore', [3, 4, 5]],
  ] as const) {
    const product = productNamed(name);
    const { areIgnored } = product.recovery.returningVoters[rebuild];

    /** The commands are those that a recovery prints. After a restore, they are those for voters with host names. */
    const useCluster = (): (() => { bed: Bed; cluster: NewCluster; commands: string[] }) => {
      const getBed = useBed({ product: name, spares: hosts.length - 1 });
      let cluster: NewCluster;
      before(() => (cluster = new NewCluster(getBed(), hosts)).rebuild(rebuild));
      return () => {
        const bed = getBed();
        const voters = [bed.name(1), bed.name(2)].map((id) => ({ id, name: null, addresses: [`${id}:8300`] }));
        const advice =
          rebuild === 'recover'
            ? cluster.notes
            : describeReturningVoters({ product, voters, formerVoterCount: 3, rebuild });
        return { bed, cluster, commands: advice.filter(isBlockCommand) };
      };
    };

    describe(`${name} after ${rebuild} with ${hosts.length} of its own, following the advice`, function () {
      this.timeout(900_000);
      const get = useCluster();

      it('is not disturbed by one old voter', async () => {
        const { bed, cluster, commands } = get();
        assert.equal(commands.length, areIgnored ? 0 : 2);
        await cluster.type(commands);
        await switchOn(bed, 1);
        await cluster.assertUndisturbed('one');
      });

      it('is not disturbed by an old majority', async () => {
        const { bed, cluster } = get();
        await switchOn(bed, 2);
        // Old members of etcd stop when the recovered member tells them that they were removed.
        if (name !== 'etcd' || rebuild === 'restore') await bed.put('old', 'the old cluster serves', 1);
        await cluster.assertUndisturbed('two');
      });

      if (rebuild === 'recover')
        it('takes the old hosts back, after the advised lifting of blocks', async () => {
          const { bed, cluster, commands } = get();
          await Promise.all([bed.stopService(1), bed.stopService(2)]);
          await cluster.type(commands.map((line) => line.replace(' add ', ' del ')));
          await cluster.takeBack();
          assert.doesNotMatch(await bed.root(3, 'ip rule'), /unreachable/);
        });
      else if (!areIgnored)
        it('is disturbed once the blocks are lifted', () => get().cluster.assertDisturbed(get().commands));
    });

    if (!areIgnored && rebuild === 'recover')
      describe(`${name} after ${rebuild} with ${hosts.length} of its own, against the advice`, function () {
        this.timeout(900_000);
        const get = useCluster();

        it('is disturbed by an old majority that has taken writes', async () => {
          const { bed, cluster, commands } = get();
          await cluster.type(commands);
          await Promise.all([switchOn(bed, 1), switchOn(bed, 2)]);
          await bed.put('old', 'the old cluster serves', 1);
          await cluster.assertDisturbed(commands);
        });
      });
  }

describe('old voters of Vault that return during the run', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'vault' });

  /** Switches the old hosts on once the run has looked for them for the last time. */
  async function rebuildWhileTheyReturn(flags: readonly string[]): Promise<NewCluster> {
    const bed = getBed();
    const cluster = new NewCluster(bed, [3]);
    const hold = `touch ~/waiting; until [ -e ~/back ]; do sleep 0.2; done; vault operator unseal $(cat ~/unseal.key)`;
    const rebuilding = cluster.rebuild('recover', [...flags, '--unseal-command', hold]);
    await Promise.race([rebuilding, waitFor('the start', () => fs.existsSync(bed.laptopPath('waiting')), 300_000)]);
    await Promise.all([1, 2].map((n) => bed.powerOn(n)));
    await Promise.all([1, 2].map((n) => bed.installer.afterStart?.(bed, n)));
    // Without the blocks, they are only to be found, and must not take the new cluster over before the run has ended.
    if (flags.length === 0) await Promise.all([1, 2].map((n) => bed.root(n, 'systemctl kill -s STOP vault')));
    await bed.laptop('touch back');
    await rebuilding;
    return cluster;
  }

  it('do not reach the new cluster with --block-old-voters', async () => {
    await (await rebuildWhileTheyReturn(['--block-old-voters'])).assertUndisturbed('blocked');
  });

  it('are named at the end of a run without it', async () => {
    const bed = getBed();
    await bed.reset();
    await bed.laptop('rm -rf back waiting case-*');
    const cluster = await rebuildWhileTheyReturn([]);
    assert.match(cluster.notes[0] ?? '', /Old voters have come back during this run.* vault-1 at .* vault-2 at /);
  });
});

describe('blocks of old voters that the operator has left in place', function () {
  this.timeout(900_000);
  const getBed = useBed({ product: 'consul' });
  const OWN_RULE = 'priority 8 unreachable to 10.77.0.99';

  /** Recovers host 3 alone, and sets the advised blocks beside a rule of the operator's own. */
  async function recoverAndBlock(bed: Bed): Promise<void> {
    const cluster = new NewCluster(bed, [3]);
    await cluster.rebuild('recover');
    await cluster.type([...cluster.notes.filter(isBlockCommand), `sudo ip rule add ${OWN_RULE}`]);
    assert.deepEqual(await blockedOn(bed), [bed.address(1), bed.address(2), '10.77.0.99']);
  }

  async function blockedOn(bed: Bed): Promise<string[]> {
    return (await bed.root(3, 'ip rule')).match(/[\d.]+(?= unreachable)/g)?.toSorted() ?? [];
  }

  async function screenOf(bed: Bed, words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await bed.cli(words);
    assert.equal(code, 0, stdout + stderr);
    return stdout.replaceAll(/\s+/g, ' ');
  }

  /** Runs the command that a preview ends with. */
  async function runNext(bed: Bed, words: readonly string[]): Promise<string> {
    const { next } = JSON.parse(await screenOf(bed, [...words, '--json'])) as { next: string[] };
    const { code, stdout, stderr } = await bed.laptop(next[0]!);
    assert.equal(code, 0, stdout + stderr);
    return stdout.replaceAll(/\s+/g, ' ');
  }

  it('are lifted by recover undo, so that the old cluster gets its member back', async () => {
    const bed = getBed();
    await recoverAndBlock(bed);
    assert.match(
      await screenOf(bed, ['recover', 'undo']),
      /block 10\.77\.0\.1[12] and 10\.77\.0\.1[12] on these hosts/,
    );
    assert.match(await runNext(bed, ['recover', 'undo']), /consul-3 no longer blocks 10\.77\.0\.1[12] or /);
    assert.deepEqual(await blockedOn(bed), ['10.77.0.99']);
    await Promise.all([switchOn(bed, 1), switchOn(bed, 2), bed.startService(3)]);
    await bed.waitHealthy();
    assert.equal((await bed.readAll(3))['lost-1'], 'value 1');
  });

  it('are lifted by member add, only for the host that it adds', async () => {
    const bed = getBed();
    await bed.reset();
    await recoverAndBlock(bed);
    const keys = await bed.readAll(3);
    await bed.powerOn(1, { services: false });
    const add = ['member', 'add', bed.name(1), ...bed.hostFlags([1, 3])];
    assert.match(await screenOf(bed, add), /Set the earlier data .* Lift its block as an old voter on consul-3\./);
    assert.equal((await blockedOn(bed)).length, 3);
    assert.match(await runNext(bed, add), /Its block as an old voter was lifted on consul-3\./);
    assert.deepEqual(await blockedOn(bed), [bed.address(2), '10.77.0.99']);
    await bed.waitHealthy([1, 3]);
    assert.deepEqual(await bed.readAll(1), keys);
  });
});
