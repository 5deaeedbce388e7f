import assert from 'node:assert/strict';
import type { Host } from '../../../src/engine/sites/host.ts';
import { runSealed } from '../../../src/engine/sites/sealed.ts';
import { localHost } from '../../helpers/local-host.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../helpers/linux-only.ts';

describe('output that holds keys', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const SECRET = 'a private key\n'.repeat(500);

  /** Returns the result, and the output as sudo would log it. */
  async function read(env: Record<string, string>, prelude = ''): Promise<{ got: string; logged: string }> {
    const local = localHost('sealing', env);
    let logged = '';
    const run: Host['run'] = async (script, args, options) => {
      const result = await local.run(prelude + script, args, options);
      logged = result.stdout + result.stderr;
      return result;
    };
    const { stdout } = await runSealed({ run }, 'printf "%s\\0" "$1"', [SECRET], { maxBytes: SECRET.length + 1 });
    return { got: stdout, logged };
  }

  it('is encrypted on its way through sudo', async () => {
    const { got, logged } = await read({ SUDO_USER: 'ops' });
    assert.equal(got, `${SECRET}\0`);
    assert.match(logged, /^sealed [\w+/=\n]+$/);
    assert.ok(!Buffer.from(logged.split('\n').slice(1).join(''), 'base64').includes('private'));
  });

  it('still arrives without sudo, and from a host without openssl', async () => {
    const plain = { got: `${SECRET}\0`, logged: `plain\n${SECRET}\0` };
    assert.deepEqual(await read({ SUDO_USER: '' }), plain);
    assert.deepEqual(await read({ SUDO_USER: 'ops' }, 'PATH=/nonexistent\n'), plain);
  });
});
