import assert from 'node:assert/strict';
import { formatCommand } from '../../../../../src/engine/model/command.ts';
import { MACHINE_ABILITIES } from '../../../../../src/engine/sites/abilities.ts';
import type { OldVoter } from '../../../../../src/engine/model/run-report.ts';
import { type FailedConnection, type Host, HostError, type Reach } from '../../../../../src/engine/sites/host.ts';
import { onReachable } from '../../../../../src/engine/workflows/recover/run/survey.ts';
import {
  forecastGivingUp,
  UnseenHostsError,
  Witnesses,
} from '../../../../../src/engine/workflows/recover/run/unseen-hosts.ts';

type Network = Readonly<Record<string, Reach | 'fails'>>;

/** A made-up host, which finds every other address silent. */
function hostOn(name: string, network: Network = {}): Host {
  const unused = () => Promise.reject(new Error('only connections are tried'));
  const reach = async (address: string): Promise<Reach> => {
    const found = network[address] ?? 'silent';
    if (found === 'fails') throw new HostError(name, 'forwarding', 'it cannot try', '');
    return found;
  };
  return {
    abilities: MACHINE_ABILITIES,
    name,
    target: `ops@${name}`,
    run: unused,
    forward: unused,
    close: unused,
    reach,
  };
}

function failureOf(name: string, changes: Partial<FailedConnection> = {}): HostError {
  const connection = { hostName: name, port: 22, hasProxy: false, waitedSeconds: 5, isProxyAtFault: false, ...changes };
  return new HostError(name, connection.isProxyAtFault ? 'dropped' : 'unreachable', `${name} fails`, '', {
    connection,
  });
}

const voterAt = (name: string): OldVoter => ({ id: name, name, addresses: [`https://${name}:2380`] });
const rebuildWithout = (voters: readonly OldVoter[]) => ({
  source: 'c',
  renewsLog: false,
  oldVoters: { rebuild: 'recover' as const, formerCount: 3, voters },
});
const NAMED = ['a', 'b', 'c'].map((name) => hostOn(name));

describe('made-up hosts that a recovery cannot log in to', () => {
  async function verdict(network: Network, changes: Partial<FailedConnection> = {}, voters = [voterAt('a')]) {
    const witnesses = new Witnesses([hostOn('c', network)], [failureOf('a', changes)], 'https://c:2380');
    const { obstacles = [], warnings = [] } = await forecastGivingUp(witnesses, rebuildWithout(voters), NAMED, null);
    return obstacles.length > 0 ? 'up' : warnings.length > 0 ? 'doubt' : 'lost';
  }

  it('are up if they answer a survivor', async () => {
    assert.equal(await verdict({}), 'lost');
    assert.equal(await verdict({ 'a:22': 'open' }), 'up');
    assert.equal(await verdict({ 'a:2380': 'open' }), 'up');
    assert.equal(await verdict({ 'a:2380': 'closed' }), 'up');
    assert.equal(await verdict({ 'a:2380': 'closed' }, {}, []), 'up');
    assert.equal(await verdict({ 'a:22': 'closed', 'a:2380': 'closed' }, { hasProxy: true }), 'up');
  });

  it('are only in doubt behind a firewall that may reject, or if nobody can try', async () => {
    assert.equal(await verdict({ 'a:22': 'closed', 'a:2380': 'closed' }), 'doubt');
    assert.equal(await verdict({ 'a:22': 'closed' }, { hasProxy: true }), 'doubt');
    assert.equal(await verdict({ 'a:22': 'fails', 'a:2380': 'fails' }), 'doubt');
  });

  it('are not taken for the survivor itself', async () => {
    assert.equal(
      await verdict({ 'localhost:22': 'open', 'localhost:2380': 'open' }, { hostName: 'localhost' }, []),
      'lost',
    );
  });

  it('are found under the addresses of their voters, unless those may be of a host that was left out', async () => {
    assert.equal(await verdict({ 'x:2380': 'closed' }, {}, [voterAt('x')]), 'up');
    assert.equal(await verdict({ 'x:2380': 'closed' }, {}, [voterAt('x'), voterAt('y')]), 'lost');
    assert.equal(await verdict({ 'x:2380': 'closed' }, {}, [voterAt('x'), voterAt('a')]), 'lost');
  });

  it('stop only a new rebuild, and name both ways on', async () => {
    const witnesses = new Witnesses([hostOn('c', { 'a:22': 'open' })], [failureOf('a'), failureOf('b')]);
    const rebuild = rebuildWithout([]);
    assert.deepEqual(await forecastGivingUp(witnesses, { ...rebuild, source: null }, NAMED, null), {});
    assert.deepEqual(await forecastGivingUp(witnesses, rebuild, NAMED, { stage: 'rebuilt' }), {});
    const [obstacle] = (await forecastGivingUp(witnesses, rebuild, NAMED, null)).obstacles ?? [];
    assert.equal(obstacle?.message, 'a fails, although c can connect to a:22');
    assert.deepEqual(obstacle.next.map(formatCommand), [
      'RAFT_INSPECTOR_SSH_TIMEOUT=60 raft-inspector recover run --host ops@a,ops@b,ops@c',
      'raft-inspector recover run --host ops@b,ops@c',
    ]);
  });

  it('are left to the operator if their tunnel fails', async () => {
    const work = async ({ name }: Host): Promise<void> => {
      if (name !== 'c') throw failureOf(name, { hasProxy: true, isProxyAtFault: true, waitedSeconds: null });
    };
    const error = await onReachable(NAMED, work).catch((thrown: unknown) => thrown);
    assert.ok(error instanceof UnseenHostsError);
    assert.equal(error.message, 'a fails; b fails');
    assert.deepEqual(error.next.map(formatCommand), ['raft-inspector recover run --host ops@c']);
  });
});
