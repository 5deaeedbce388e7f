import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import type { Envelope } from '../../helpers/cli.ts';
import { type Bed, waitFor } from '../bed/bed.ts';
import { cutPeerPort, makeFollower, MOVE_VAULT, onHost } from '../troubles/breakages.ts';
import { useHealingBed } from '../troubles/follow-doctor.ts';

/** Each is done to host 3, and returns the function that ends it. No client writes, so that no lag gives it away. */
const FAULTS: Record<string, (bed: Bed) => Promise<() => Promise<unknown>>> = {
  async frozen(bed) {
    await onHost(bed, 'kill -STOP $pid');
    return () => onHost(bed, 'kill -CONT $pid');
  },
  async 'cut off'(bed) {
    await cutPeerPort(bed, 'add');
    return () => cutPeerPort(bed, 'del');
  },
  async moved(bed) {
    // Vault goes on sending heartbeats from its new address. Any other server is then merely cut off.
    await onHost(bed, `cp $settings/vault.hcl /run; ${MOVE_VAULT}`);
    await bed.restart(3);
    await bed.waitHealthy();
    return () => onHost(bed, 'cp /run/vault.hcl $settings').then(() => bed.restart(3));
  },
};

async function run<T>(bed: Bed, ...words: string[]): Promise<Envelope<T>> {
  return JSON.parse((await bed.cli([...words, '--json'])).stdout) as Envelope<T>;
}

for (const product of ['vault', 'etcd', 'consul', 'nomad', 'native'] as const)
  describe(`a voter of ${product} that does not work`, function () {
    this.timeout(900_000);
    const theBed = useHealingBed(product);

    for (const [name, begin] of Object.entries(FAULTS).filter(([fault]) => fault !== 'moved' || product === 'vault'))
      it(`does not count for member remove, member replace or upgrade run when it is ${name}`, async () => {
        const bed = theBed();
        await makeFollower(bed);
        const endpoints = ['--endpoint', [1, 2].map((n) => bed.endpoint(n)).join(',')];
        const plan = `${name}.yaml`;
        const list = await waitFor('a plan', async () => {
          const { data } = await run<MemberList>(bed, 'member', 'list', ...endpoints);
          const hook = ['--hook-restart', 'touch restarted', '-o', plan];
          const lock = product === 'vault' ? ['--override', 'no-lock'] : [];
          const target = ['--soak', '0s', '--to', data.members[0]!.version!];
          const planned = await run(bed, 'upgrade', 'plan', ...target, ...hook, ...lock, ...endpoints);
          assert.equal(planned.exit.code, 0, JSON.stringify(planned.error));
          return data;
        });
        const other = list.members.find((member) => !member.isLeader && !member.name.startsWith(bed.name(3)))!;
        const failing = list.members.find((member) => member.name.startsWith(bed.name(3)))!;
        const successor = ['new', failing.addresses[0]!.replace(bed.address(3), bed.address(4))];
        const execute = ['--execute', '--confirm', list.clusterId];

        const end = await begin(bed);
        // They start together, so that none profits from the time in which the cluster notices the fault.
        const removal = run(bed, 'member', 'remove', other.name, ...endpoints, ...execute);
        const upgrade = run(bed, 'upgrade', 'run', plan, '--timeout', '30s', ...execute);
        // A preview makes no entry of its own.
        if (product === 'vault') await removal;
        const replacement = await run<{ steps: { id: string }[] }>(
          bed,
          'member',
          'replace',
          failing.name,
          ...successor,
          ...endpoints,
        );
        const errors = [(await removal).error, (await upgrade).error] as { rule?: string }[];
        assert.deepEqual(
          errors.map((error) => error?.rule),
          ['margin-lost', 'not-settled'],
          JSON.stringify(errors),
        );
        // A voter that works would stay until its successor votes.
        assert.match(replacement.data?.steps[0]?.id ?? '', /^remove/, JSON.stringify(replacement));
        assert.equal(fs.existsSync(bed.laptopPath('restarted')), false);
        await bed.put('still', 'serving', 1);
        await end();
        await bed.waitHealthy();
        await run(bed, 'upgrade', 'abort', plan, ...execute);
      });
  });
