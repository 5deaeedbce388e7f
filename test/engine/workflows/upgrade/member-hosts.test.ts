import assert from 'node:assert/strict';
import { HostError } from '../../../../src/engine/sites/host.ts';
import { RefusedPasswordError } from '../../../../src/engine/sites/sudo-password.ts';
import { MemberHosts } from '../../../../src/engine/workflows/upgrade/member-hosts.ts';

// The plan and the hosts are stand-ins. On the bed of test/hosts/sudo-password.test.ts, this order comes only by chance.
describe('a member of an upgrade that has no usable host', () => {
  const plan: any = { members: [{ id: '1', name: 'one', address: 'https://one.invalid:2380' }] };
  const identify = (...errors: HostError[]): Promise<MemberHosts> =>
    MemberHosts.identify(plan, { servers: [], unusable: errors.map((error) => ({ error })) } as any);
  const withoutPassword = new HostError('one', 'sudo', 'sudo on one asks for a password', 'Give it');

  it('is refused as no-host', async () => {
    const hosts = await identify(withoutPassword);
    assert.throws(() => hosts.serverOf('1'), { rule: 'no-host', message: /asks for a password/ });
  });

  it('ends the upgrade with the error of a password that sudo has refused', async () => {
    const refused = new RefusedPasswordError('two', 'sudo on two does not accept the password', 'Check it');
    const hosts = await identify(withoutPassword, refused);
    assert.throws(() => hosts.serverOf('1'), refused);
  });
});
