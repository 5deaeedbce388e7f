import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { promisify } from 'node:util';
import { consulBinary, consulPorts, type ConsulServer, startConsul } from '../helpers/consul-server.ts';
import { EmbeddedMembers } from '../helpers/embedded-members.ts';
import { until } from '../helpers/lab.ts';
import { type Ask, httpAt, startPlainGateway } from '../helpers/plain-gateway.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const REGISTER = 'PUT agent/service/register';
const TTL = '1h';

/** Leaves out indexes, empty values, the service mesh, and everything about the node but its address. */
function comparable(text: string): unknown {
  return JSON.parse(text, function (this: object, name, value) {
    if (/Index$|Proxy$|^ContentHash$/.test(name) || (name === 'Node' && typeof value === 'string')) return undefined;
    if ('Datacenter' in this && ['ID', 'TaggedAddresses', 'Meta', 'NodeMeta'].includes(name)) return undefined;
    if (!Array.isArray(value)) return value === null || JSON.stringify(value) === '{}' ? undefined : value;
    return value.filter((item) => item.CheckID !== 'serfHealth');
  });
}

describe('live: the registry beside a real Consul', () => {
  let members: EmbeddedMembers;
  let consul: ConsulServer;
  let binary: string;
  let listen: string;
  let ours: Ask;
  let theirs: Ask;

  before(async function () {
    const found = consulBinary();
    if ('missing' in found) return skipWithout(this, found.missing);
    ({ binary } = found);
    members = await EmbeddedMembers.create();
    const ports = await consulPorts();
    consul = await startConsul(binary, { dataDir: members.path('consul'), name: 's1', ports });
    theirs = httpAt(`127.0.0.1:${ports.http}`);
    ({ ask: ours, listen } = await startPlainGateway(members, { machine: 'registry' }));
  });
  after(async () => {
    await consul?.stop();
    await members?.end();
  });

  async function compare(line: string, body?: object): Promise<void> {
    const [got, expected] = [await ours(line, body), await theirs(line, body)];
    assert.equal(got.status, expected.status, `${line} ${JSON.stringify(body)}: ${got.text} ${expected.text}`);
    if (expected.body !== null) assert.deepEqual(comparable(got.text), comparable(expected.text));
  }

  it('keeps or refuses the same fields', async () => {
    const cases = [
      {},
      { Address: '127.0.0.1', Port: 80, Tags: ['b', 'A'], Meta: { a: 'b' } },
      { Weights: { Passing: 10, Warning: 2 }, EnableTagOverride: true },
      { weights: { passing: 3 }, enable_tag_override: true },
      { Address: '127.0.0.1', TaggedAddresses: { wan: { Address: '127.0.0.2', Port: 1 } } },
      { Check: { TTL, Notes: 'é"😀'.repeat(200), Status: 'warning', Timeout: '1s' } },
      { Check: { TTL: 3.6e12, Status: '' }, Checks: [{ TTL, Name: 'second' }] },
      { ID: null, Port: null, Kind: '', Check: {}, Checks: null, Connect: { Native: false } },
      { Address: '0.0.0.0' },
      { Token: 'anything', Check: { TTL, OutputMaxSize: 4096 } },
      { Check: { TTL: '1h0m0s', DeregisterCriticalServiceAfter: '1m5s' }, Checks: null },
      {
        Check: {
          TTL,
          Method: 'GET',
          Header: { a: ['b'] },
          Body: 'b',
          Shell: 'sh',
          TLSSkipVerify: true,
          GRPCUseTLS: true,
        },
      },
    ];
    for (const [at, more] of cases.entries()) {
      await compare(REGISTER, { Name: `s${at}`, ...more });
      for (const route of ['health/service', 'health/checks', 'catalog/service', 'agent/service'])
        await compare(`GET ${route}/s${at}`);
    }
    await compare('GET health/state/warning');
    await compare(REGISTER, { Name: 'brief', Check: { TTL: '500ms' } });
  });

  it('selects the same instances', async () => {
    await compare(REGISTER, { Name: 'Api', ID: 'a1', Tags: ['Blue', 'x'], Check: { TTL } });
    await compare(REGISTER, { Name: 'api', ID: 'a2', Tags: ['blue'] });
    for (const query of [
      '',
      'tag=BLUE',
      'tag=blue&tag=X',
      'tag=',
      'passing',
      'passing=False',
      'passing=no',
      'stale&consistent',
      'pretty',
      'near=_agent',
      'max_stale=1s',
    ])
      await compare(`GET health/service/API?${query}`);
  });

  it('does the same to the checks of an instance that registers again', async () => {
    const web = { Name: 'web', ID: 'w1' };
    for (const [line, body] of [
      [REGISTER, { ...web, Check: { TTL, Notes: 'n' } }],
      ['PUT agent/check/update/service:w1', { Status: 'warning', Output: 'slow' }],
      [REGISTER, web],
      [REGISTER, { ...web, Check: { TTL, Status: 'passing' } }],
      [REGISTER, { ...web, Check: { TTL, CheckID: 'other' } }],
      [`${REGISTER}?replace-existing-checks`, web],
    ] as const) {
      await compare(line, body);
      await compare('GET health/service/web');
    }
  });

  it('serves consul watch', async () => {
    await ours(REGISTER, { Name: 'watched', Check: { TTL } });
    const watch = (words: string) => ['watch', `-http-addr=${listen}`, ...words.split(' ')];
    for (const type of ['services', 'nodes', 'checks', 'checks -service=watched', 'service -service=watched']) {
      const { stdout } = await promisify(execFile)(binary, watch(`-type=${type}`), { timeout: 60_000 });
      assert.match(stdout, type === 'nodes' ? /127\.0\.0\.1/ : /watched/);
    }
    const child = spawn(binary, watch('-type=service -service=watched cat'), { timeout: 120_000 });
    let seen = '';
    child.stdout.on('data', (piece: Buffer) => (seen += piece.toString()));
    try {
      await until('the first answer', () => seen.includes('"critical"'));
      await ours('PUT agent/check/pass/service:watched');
      await until('the change', () => seen.includes('"passing"'));
    } finally {
      child.kill();
    }
  });
});
