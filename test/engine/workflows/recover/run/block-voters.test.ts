import assert from 'node:assert/strict';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { shellScript } from '../../../../../src/engine/system/shell-script.ts';
import { planBlocks } from '../../../../../src/engine/workflows/recover/run/block-voters.ts';

const EARLIER = { name: 'v1', ip: '192.0.2.1', port: 8201, kind: 'lost', isBlocked: true };

/** Plans the recovery of Vault on a stand-in for a host, which resolves only the name v1. */
async function plan(
  addresses: string[],
  { overrides = [] as string[], survey = 'program nft\nheld vault.service', earlier = [] as object[] } = {},
) {
  const answers = new Map([
    [shellScript('sites/shell/network.sh'), 'resolves 192.0.2.1 v1\n'],
    [shellScript('sites/block/shell/survey.sh'), survey],
    [shellScript('sites/block/shell/read.sh'), `stands\n/block\n${JSON.stringify({ format: 1, voters: earlier })}\n`],
  ]);
  const machine = {
    name: 'v3',
    run: async (script: string) => ({ code: 0, stdout: answers.get(script) ?? '', stderr: '' }),
    reach: async () => 'silent',
  };
  const server = {
    host: machine,
    product: productNamed('vault'),
    data: { dataDir: '/data' },
    service: { kind: 'systemd' },
  };
  const host = { name: 'v3', identity: { address: '192.0.2.3:8201' }, state: null, server };
  const voters = addresses.map((address) => ({ id: address, name: null, addresses: [address] }));
  const course = {
    situation: 'recover',
    source: 'v3',
    ranked: ['v3'],
    conflict: null,
    hosts: [{ host, action: 'recover' }],
    oldVoters: { voters, formerCount: 3 },
  };
  const { blocks, forecast } = await planBlocks(course as never, { overrides } as never, false);
  const ips = (list: readonly { ip: string }[]): string[] => list.map(({ ip }) => ip);
  return {
    added: ips(blocks.added),
    kept: ips(blocks.kept),
    refusals: forecast.obstacles!.map(({ message }) => message.split(':')[0]),
  };
}

describe('the block that a rebuild plans', () => {
  const both = ['192.0.2.1', '192.0.2.2'];

  it('has the addresses and the resolved names of the old voters, and never loopback or the source', async () => {
    assert.deepEqual(await plan(['v1:8201', '192.0.2.2:8201']), { added: both, kept: both, refusals: [] });
    assert.deepEqual((await plan(['127.0.0.1:8201', '192.0.2.3:9201'])).added, []);
  });

  it('is refused if a name of the old majority no longer resolves', async () => {
    assert.deepEqual((await plan(['v1:8201', 'v2:8201'])).refusals, ['block-impossible']);
    assert.deepEqual((await plan(['v2:8201'])).refusals, []);
  });

  it('is refused on a host without a program or a unit, and is not promised after an override', async () => {
    for (const survey of ['held vault.service', 'program ip']) {
      assert.deepEqual(await plan(['v1:8201'], { survey }), {
        added: ['192.0.2.1'],
        kept: [],
        refusals: ['block-impossible'],
      });
      assert.deepEqual(await plan(['v1:8201'], { survey, overrides: ['block-impossible'] }), {
        added: ['192.0.2.1'],
        kept: [],
        refusals: [],
      });
    }
  });

  it('does not count the block of an earlier recovery as its own, so that an undo leaves it', async () => {
    assert.deepEqual(await plan(['v1:8201', '192.0.2.2:8201'], { earlier: [EARLIER] }), {
      added: ['192.0.2.2'],
      kept: both,
      refusals: [],
    });
  });
});
