// The other forms of `doctor`, on two faults that troubles-*.test.ts leaves to this file.
import assert from 'node:assert/strict';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { installTool } from './bed/system.ts';
import { BREAKAGES } from './troubles/breakages.ts';
import { breakAndRepair, useHealingBed } from './troubles/follow-doctor.ts';

const breakage = (wanted: string) => BREAKAGES.find(({ cause }) => cause === wanted)!;
const WITH_TOOL = {
  customize: (disk: Parameters<typeof installTool>[0], n: number) => void (n === 3 && installTool(disk, '/opt/tool')),
};

describe('doctor on etcd hosts', function () {
  this.timeout(600_000);
  const bed = useHealingBed('etcd', WITH_TOOL);

  it('finds lost data from the laptop and on the host, and its commands repair it', () =>
    breakAndRepair(bed(), breakage('data-lost'), async () => {
      const own = await bed().tryRoot(3, 'raft-inspector doctor');
      assert.match(
        own.stderr,
        /^ +Diagnosis .*\(data-lost\)\n[^]*already\s+been\s+bootstrapped/,
        own.stdout + own.stderr,
      );
      const host = await bed().tryRoot(3, 'raft-inspector doctor host --no-write /var/lib/etcd');
      assert.match(host.stdout, /FAIL +initial-cluster[^]*warn +start/, host.stdout + host.stderr);
      assert.match(host.stderr, /^Next: raft-inspector recover run .*\nexit 3/m);
    }));

  it('prints a recovery that has the repository, and asks for its key', async () => {
    const hosts = bed().hostFlags();
    const recipient = await identityToRecipient(await generateX25519Identity());
    const saved = await bed().cli(['snapshot', 'save', ...hosts, '--repo', 'backups', '--recipient', recipient]);
    assert.equal(saved.code, 0, saved.stderr);
    await Promise.all([1, 2].map((n) => bed().wipe(n)));
    const { stderr } = await bed().cli(['doctor', ...hosts, '--repo', 'backups']);
    assert.match(stderr, /^Next: raft-inspector recover run --host \S+ .*--repo backups --identity <file>$/m);
  });
});

describe('doctor on Vault hosts', function () {
  this.timeout(600_000);
  const bed = useHealingBed('vault', WITH_TOOL);

  it('finds a sealed server, which also fails doctor host', () =>
    breakAndRepair(bed(), breakage('sealed'), async () => {
      const own = await bed().tryRoot(3, 'raft-inspector doctor host --no-write');
      for (const { stdout, stderr } of [own, await bed().cli(['doctor', 'host', '--host', 'vault-3', '--no-write'])])
        assert.match(stdout, /FAIL +serving +it is sealed/, stdout + stderr);
    }));
});
