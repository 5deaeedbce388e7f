import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { previewAndExecute, writeKeys } from '../run-helpers.ts';

describe('a server that the tool has made a member, at a reboot', function () {
  this.timeout(240_000);
  this.bail(true);
  const bed = useBed({ product: 'etcd', spares: 3, electionMs: 500 });

  const unitState = async (n: number): Promise<string> =>
    (await bed().tryRoot(n, 'systemctl is-enabled etcd')).stdout.trim();

  async function reboot(n: number, members: number[]): Promise<void> {
    await bed().powerOff(n);
    await bed().powerOn(n);
    await bed().waitHealthy(members);
  }

  /** Previews a command, and types the line with --execute that it prints. */
  async function carryOut(...words: string[]): Promise<{ preview: string; result: string }> {
    const previewed = await bed().cli(words);
    const preview = previewed.stdout + previewed.stderr;
    const [line = assert.fail(preview)] = /raft-inspector .*--execute.*/.exec(preview) ?? [];
    const { code, stdout, stderr } = await bed().laptop(line);
    assert.equal(code, 0, stdout + stderr);
    return { preview, result: stdout };
  }

  it('comes back after member add', async () => {
    const { preview, result } = await carryOut('member', 'add', 'etcd-4', ...bed().hostFlags([1, 2, 3, 4]));
    assert.match(preview, /Enable etcd\.service/);
    assert.match(result, /etcd\.service was enabled/);
    await reboot(4, [1, 2, 3, 4]);
  });

  it('comes back after member replace', async () => {
    await carryOut('member', 'replace', 'etcd-4', 'etcd-5', ...bed().hostFlags([1, 2, 3, 4, 5]));
    await reboot(5, [1, 2, 3, 5]);
    await carryOut('member', 'remove', 'etcd-5', ...bed().hostFlags([1, 2, 3, 5]));
  });

  it('is named by doctor if its unit is disabled, with a command that enables it, and a spare is not', async () => {
    const findWarnings = async (): Promise<string[][]> => {
      const { stdout } = await bed().cli(['doctor', 'host', ...bed().hostFlags([1, 2, 6]), '--no-write', '--json']);
      return JSON.parse(stdout).data.hosts.flatMap(({ host, checks }: any) =>
        checks.flatMap(({ name, fix }: any) => (name === 'autostart' ? [[host, fix]] : [])),
      );
    };
    await bed().root(2, 'systemctl disable etcd');
    assert.match((await bed().cli(['doctor', ...bed().hostFlags()])).stdout, /etcd\.service is not enabled/);
    const warnings = await findWarnings();
    assert.deepEqual(
      warnings.map(([host]) => host),
      ['etcd-2'],
    );
    assert.equal((await bed().laptop(warnings[0]![1]!)).code, 0);
    assert.deepEqual(await findWarnings(), []);
  });

  it('comes back after recover run, and is as it was after the undo', async () => {
    const hosts = [2, 3, 6];
    const keys = await writeKeys(bed(), 'before', 3);
    await bed().root(3, 'systemctl disable etcd');
    await bed().powerOff(1);
    await bed().wipe(2);
    const { code, data, said } = await previewAndExecute(bed(), 'recover', [], hosts);
    assert.equal(code, 0, said);
    assert.deepEqual(await Promise.all(hosts.map(unitState)), ['enabled', 'enabled', 'enabled']);
    for (const n of [3, 6]) await reboot(n, hosts);
    assert.deepEqual(await bed().readAll(6), keys);

    const words = ['--override', 'data-moved-on', '--execute', '--confirm', data.confirm];
    const undone = await bed().cli(['recover', 'undo', '--case', data.caseDir, ...words]);
    assert.equal(undone.code, 0, undone.stdout + undone.stderr);
    assert.deepEqual(await Promise.all(hosts.map(unitState)), ['enabled', 'disabled', 'disabled']);
  });
});
