import assert from 'node:assert/strict';
import type { MembershipChangeReport } from '../../../src/cli/cluster/membership-command.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import type { Envelope } from '../../helpers/cli.ts';
import { useBed, waitFor } from '../bed/bed.ts';
import { doctor } from '../troubles/follow-doctor.ts';

for (const product of ['consul', 'etcd'] as const)
  describe(`hosts: a server of ${product} that is taken out`, function () {
    this.timeout(480_000);
    const bed = useBed({ product, spares: 1 });
    let confirmed: string[];

    async function tool<T = MembershipChangeReport>(code: number, ...words: string[]): Promise<Envelope<T>> {
      const result = await bed().cli([...words, ...bed().hostFlags([1, 2, 3, 4]), '--json']);
      assert.equal(result.code, code, result.stdout + result.stderr);
      return JSON.parse(result.stdout) as Envelope<T>;
    }

    async function reboot(n: number): Promise<void> {
      await bed().powerOff(n);
      await bed().powerOn(n);
      await bed().tryRoot(n, 'systemctl is-system-running --wait');
    }

    async function assertRetired(n: number, { retired }: MembershipChangeReport): Promise<void> {
      await reboot(n);
      await bed().tryRoot(n, 'systemctl start "$1"', product);
      assert.notEqual((await bed().tryRoot(n, 'pidof "$1"', product)).code, 0);
      const databases = await bed().root(n, 'find "$1" -name db -o -name raft.db', bed().installer.dataDir);
      assert.ok(databases.includes(retired?.keptIn ?? 'nowhere'), databases);
      assert.doesNotMatch(databases, new RegExp(`^${bed().installer.dataDir}/(?:member|raft)/`, 'm'));
    }

    /** The list of the first three hosts lacks the new member, and still has the retired one. */
    async function assertOldListIsNoticed(): Promise<void> {
      const { stderr } = await bed().cli(['member', 'list', ...bed().hostFlags()]);
      assert.match(stderr, new RegExp(`WARNING +1 of 3 members is not examined, .*: ${bed().name(4)}\\.`));
      await waitFor(
        'the warnings of doctor',
        async () => {
          const { exit, data, next, said } = await doctor(bed());
          // The endpoint of the retired host cannot be read.
          assert.deepEqual([exit.code, data.diagnosis, data.unexamined, next], [11, null, [bed().name(4)], []], said);
          assert.match(said, new RegExp(`the member on ${bed().name(3)} was removed on purpose`));
        },
        90_000,
      );
    }

    before(async () => {
      await bed().put('key', 'value');
      const { stdout } = await bed().cli(['member', 'list', ...bed().hostFlags(), '--json']);
      confirmed = ['--execute', '--confirm', (JSON.parse(stdout) as Envelope<MemberList>).data.clusterId];
    });

    it('stays down after member replace and a reboot, and starts at boot again after member add', async () => {
      const { data } = await tool(0, 'member', 'replace', bed().name(3), bed().name(4), ...confirmed);
      await assertRetired(3, data);
      await bed().waitHealthy([1, 2, 4]);
      await assertOldListIsNoticed();

      await tool(0, 'member', 'add', bed().name(3), ...confirmed);
      await reboot(3);
      await bed().waitHealthy([1, 2, 3, 4]);
    });

    it('is retired by a repeated member remove that could not do it, and comes back with recover run', async () => {
      const blocker = `/etc/systemd/system/${product}.service.d/00-raft-inspector-retired.conf.new`;
      await bed().root(2, 'mkdir -p "$1"', blocker);
      await tool(8, 'member', 'remove', bed().name(2), ...confirmed);
      await bed().root(2, 'rmdir "$1"', blocker);
      await assertRetired(2, (await tool(0, 'member', 'remove', bed().name(2), ...confirmed)).data);
      assert.equal((await tool(0, 'member', 'remove', bed().name(2), ...confirmed)).data.state, 'already');

      await tool(0, 'recover', 'run', ...confirmed);
      await reboot(2);
      await bed().waitHealthy([1, 2, 3, 4]);
      await waitFor('the key', async () => assert.deepEqual(await bed().readAll(2), { key: 'value' }));
    });

    it('can be started by hand after the printed command, also if it was down at its removal', async () => {
      await bed().stopService(1);
      const { retired } = (await tool(0, 'member', 'remove', bed().name(1), ...confirmed)).data;
      const asserts = async () =>
        (
          await bed().tryRoot(
            1,
            'systemctl start --no-block "$1"; sleep 1; systemctl show -p AssertResult "$1"',
            product,
          )
        ).stdout;
      assert.match(await asserts(), /=no/);
      await bed().root(1, retired?.takeBack ?? 'false');
      assert.match(await asserts(), /=yes/);
    });
  });
