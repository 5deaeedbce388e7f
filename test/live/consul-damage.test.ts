import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import path from 'node:path';
import { CONSUL_ID, DAMAGE, SNAPSHOT_INDEX, unpackConsul } from '../helpers/broken-consul.ts';
import {
  consulBinary,
  consulPorts,
  type ConsulPorts,
  type ConsulServer,
  startConsul,
} from '../helpers/consul-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import {
  decisionFor,
  failed,
  recover,
  removeAll,
  scratch,
  sourceAt,
} from '../engine/products/hashicorp/recover/recover-directory.ts';
import type { Decision } from '../../src/engine/disk/recovery-target.ts';

/** The largest value Consul takes by default: with its key it is more than one entry of the log holds. */
const LARGE = crypto.randomBytes(393_216).toString('base64');

interface Row {
  Key: string;
  Value: string;
}

async function valueOf(consul: ConsulServer, key: string): Promise<string> {
  const [row] = await consul.get<Row[]>(`/v1/kv/${key}?consistent`);
  return Buffer.from(row?.Value ?? '', 'base64').toString();
}

/** A key written before is read, and a new one is written. */
async function assertServes(consul: ConsulServer, key: string, value: string): Promise<void> {
  assert.equal(await valueOf(consul, key), value);
  assert.equal(await consul.put('/v1/kv/after-the-recovery', 'yes'), 'true');
  assert.equal(await valueOf(consul, 'after-the-recovery'), 'yes');
}

describe('live: Consul 1.8.7 starts what was written for a damaged or moved server', function () {
  this.timeout(180_000);
  let binary = '';

  before(function () {
    const found = consulBinary();
    if ('missing' in found) skipWithout(this, found.missing);
    else binary = found.binary;
  });
  afterEach(removeAll);

  async function recovered(directory: string, given: Partial<Decision>): Promise<string> {
    const source = sourceAt(directory);
    // Damaged snapshots that hide a good one keep the server from starting, not a recovery.
    if (source.reading.report.snapshots.length > 2) source.reading.report.startable = { ok: true };
    const result = await recover(source, decisionFor(source, given));
    assert.deepEqual(failed(result.checks), []);
    return result.directory;
  }

  const cases: { damage: keyof typeof DAMAGE; last: string; given?: Partial<Decision> }[] = [
    { damage: 'freelist', last: 'key-80' },
    { damage: 'hiddenSnapshot', last: 'key-80' },
    { damage: 'gap', last: 'key-55', given: { inDoubt: 'drop', keepTo: SNAPSHOT_INDEX } },
    { damage: 'noNodeId', last: 'key-80' },
    { damage: 'upperCaseId', last: 'key-80' },
  ];
  for (const { damage, last, given } of cases) {
    it(`${damage}: it leads alone, reads and writes`, async () => {
      const directory = unpackConsul(path.join(scratch(), 'one'));
      DAMAGE[damage](directory);
      const ports = await consulPorts();
      const selfAddress = `127.0.0.1:${ports.server}`;
      const dataDir = await recovered(directory, { serverId: CONSUL_ID, selfAddress, ...given });
      const consul = await startConsul(binary, { dataDir, name: 'one', ports });
      try {
        await assertServes(consul, last, `value ${last.slice(4)}`);
      } finally {
        await consul.stop();
      }
    });
  }

  it('a command in chunks behind the snapshot is put together', async () => {
    const dataDir = path.join(scratch(), 'one');
    await write({ dataDir, ports: await consulPorts() }, 'large', LARGE);
    const ports = await consulPorts();
    const selfAddress = `127.0.0.1:${ports.server}`;
    const consul = await startConsul(binary, {
      dataDir: await recovered(dataDir, { selfAddress }),
      name: 'one',
      ports,
    });
    try {
      await assertServes(consul, 'large', LARGE);
    } finally {
      await consul.stop();
    }
  });

  for (const [protocol, asked] of [
    [3, null],
    [2, 2],
  ] as const) {
    it(`data of raft protocol 2, for a server that runs protocol ${protocol}`, async () => {
      const dataDir = path.join(scratch(), 'one');
      await write({ dataDir, ports: await consulPorts(), more: ['-raft-protocol=2'] }, 'old', 'one');
      const ports = await consulPorts();
      const selfAddress = `127.0.0.1:${ports.server}`;
      const directory = await recovered(dataDir, { selfAddress, raftProtocol: asked });
      const more = [`-raft-protocol=${protocol}`];
      const consul = await startConsul(binary, { dataDir: directory, name: 'one', ports, more });
      try {
        await assertServes(consul, 'old', 'one');
      } finally {
        await consul.stop();
      }
    });
  }

  async function write(
    server: { dataDir: string; ports: ConsulPorts; more?: string[] },
    key: string,
    value: string,
  ): Promise<void> {
    const consul = await startConsul(binary, { name: 'one', ...server });
    try {
      assert.equal(await consul.put(`/v1/kv/${key}`, value), 'true');
    } finally {
      await consul.stop();
    }
  }

  it('three servers whose addresses all changed go on together', async () => {
    const names = ['one', 'two', 'three'];
    const directories = names.map((name) => path.join(scratch(), name));
    const before = await startThree(directories);
    assert.equal(await before[0]?.put('/v1/kv/shared', 'by three'), 'true');
    const { Servers } = await (before[0] as ConsulServer).get<{ Servers: { ID: string; Node: string }[] }>(
      '/v1/operator/raft/configuration',
    );
    assert.equal(Servers.length, 3);
    await Promise.all(before.map((server) => server.stop()));

    const ports = await Promise.all(names.map(() => consulPorts()));
    const newAddresses = Object.fromEntries(
      Servers.map(({ ID, Node }) => [ID, `127.0.0.1:${ports[names.indexOf(Node)]?.server}`]),
    );
    const moved = await Promise.all(directories.map((directory) => recovered(directory, { newAddresses })));
    const after = await startThree(moved, ports);
    try {
      const found = await (after[0] as ConsulServer).get<{ Servers: { ID: string; Address: string }[] }>(
        '/v1/operator/raft/configuration',
      );
      assert.deepEqual(Object.fromEntries(found.Servers.map(({ ID, Address }) => [ID, Address])), newAddresses);
      for (const server of after) assert.equal(await valueOf(server, 'shared'), 'by three');
      await assertServes(after[1] as ConsulServer, 'shared', 'by three');
    } finally {
      await Promise.all(after.map((server) => server.stop()));
    }

    async function startThree(at: readonly string[], given?: ConsulPorts[]): Promise<ConsulServer[]> {
      const places = given ?? (await Promise.all(names.map(() => consulPorts())));
      const more = places.map(({ serfLan }) => `-retry-join=127.0.0.1:${serfLan}`);
      return Promise.all(
        at.map((dataDir, value) =>
          startConsul(binary, {
            dataDir,
            name: names[value] as string,
            ports: places[value] as ConsulPorts,
            expect: 3,
            more,
          }),
        ),
      );
    }
  });
});
