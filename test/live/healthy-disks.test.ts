import assert from 'node:assert/strict';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import { JsonClient } from '../../src/engine/raft/client/json-client.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { BIN, ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary, type HashicorpProduct, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { cli, until } from '../helpers/lab.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const ALL = [0, 1, 2];
const CALL = { timeoutMs: 60_000 };

/** Three real servers, as far as this test needs them. */
interface Cluster {
  directories: string[];
  /** Writes a key and deletes it again. Fails while there is no leader. */
  write(): Promise<void>;
  start(at: number): Promise<void>;
  stop(at: number): Promise<void>;
}

function assertNothingWrong(directories: readonly string[]): void {
  const verdicts = { 'recover pick': /^NOTHING TO RECOVER[^]*LOSS NONE/, 'recover compare': /^CONSISTENT/ };
  for (const [command, verdict] of Object.entries({ ...verdicts, 'inspect fsck': /^OK/, 'inspect member': /^OK/ })) {
    const words = [...command.split(' '), ...directories];
    const { code, envelope } = runJson(words);
    const told = envelope.findings.filter(({ severity }) => severity !== 'info');
    assert.deepEqual([code, told], [0, []], command);
    assert.match(runCli(words).stdout, verdict);
  }
  const { nothingToRecover } = runJson<PickReport>(['recover', 'pick', ...directories]).envelope.data;
  assert.deepEqual([nothingToRecover?.start.length, nothingToRecover?.replace], [3, []]);
}

async function checkYoungAndRestarted(cluster: Cluster): Promise<void> {
  const write = (): Promise<boolean> => until('a write', () => cluster.write().then(() => true), 120_000);
  const stopAndCheck = async (): Promise<void> => {
    await Promise.all(ALL.map((at) => cluster.stop(at)));
    assertNothingWrong(cluster.directories);
  };
  await write();
  await stopAndCheck();
  await Promise.all(ALL.map((at) => cluster.start(at)));
  for (const at of ALL) {
    await write();
    await cluster.stop(at);
    await cluster.start(at);
  }
  await write();
  await stopAndCheck();
}

const KEYS: Record<HashicorpProduct, { route: string; body: object }> = {
  consul: { route: '/v1/kv/key', body: { a: 'b' } },
  nomad: { route: '/v1/var/key', body: { Items: { a: 'b' } } },
  vault: { route: '/v1/cubbyhole/key', body: { a: 'b' } },
};

type Command = Parameters<JsonClient['do']>[0];

/** For each machine of the embedded engine, the commands that create a record and delete it. */
const RECORDS: Record<string, (name: string) => { create: Command[]; remove: Command[] }> = {
  jobs: (job) => ({
    create: [
      { op: 'add', job },
      { op: 'assign', runner: 'runner', ttlMs: 600_000 },
      { op: 'finish', job, runner: 'runner', result: 'done' },
    ],
    remove: [{ op: 'remove', job }],
  }),
  config: (prefix) => ({
    create: [{ op: 'schema', prefix, schema: { type: 'object' } }],
    remove: [{ op: 'schema', prefix, schema: null }],
  }),
  registry: (id) => ({
    create: [{ op: 'register', service: 'web', id, address: '', port: 80 }],
    remove: [{ op: 'deregister', id }],
  }),
};

async function change(client: RaftClient, machine: string, name: string, how: 'create' | 'remove'): Promise<void> {
  const commands = RECORDS[machine]?.(name)[how];
  if (commands !== undefined) for (const command of commands) await new JsonClient(client).do(command, CALL);
  else if (how === 'create') await new KvClient(client).put(Buffer.from(name), Buffer.from('value'), CALL);
  else await new KvClient(client).delete(Buffer.from(name), CALL);
}

describe('live: the disks of a healthy cluster, young and after a rolling restart', function () {
  this.timeout(400_000);
  before(ensureBuilt);

  it('etcd', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = await EtcdTrio.start('3.5');
    const name = (at: number): string => trio.names[at] ?? '';
    try {
      await checkYoungAndRestarted({
        directories: trio.names.map((member) => path.join(trio.root, member)),
        async write() {
          etcdctl(trio.endpoints, ['put', 'key', 'value'], etcdBinaries('3.5'));
          etcdctl(trio.endpoints, ['del', 'key'], etcdBinaries('3.5'));
        },
        start: (at) => trio.run(name(at), '3.5'),
        stop: async (at) => trio.server(name(at))?.stop(),
      });
    } finally {
      await trio.end();
    }
  });

  for (const product of ['consul', 'nomad', 'vault'] as const) {
    it(product, async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      const servers = await HashicorpServers.start(product, found.binary);
      const { route, body } = KEYS[product];
      const headers: Record<string, string> = servers.token === null ? {} : { 'X-Vault-Token': servers.token };
      try {
        await checkYoungAndRestarted({
          directories: ALL.map((at) => servers.directory(at)),
          async write() {
            for (const request of [{ method: 'PUT', body: JSON.stringify(body) }, { method: 'DELETE' }]) {
              const reply = await fetch(`${servers.endpoints[0]}${route}`, { ...request, headers });
              assert.ok(reply.ok, await reply.text());
            }
          },
          start: (at) => servers.restart(at),
          stop: (at) => servers.stop(at),
        });
      } finally {
        await servers.end();
      }
    });
  }

  async function withEmbedded(machine: string, work: (trio: NativeTrio, client: RaftClient) => Promise<void>) {
    const trio = await NativeTrio.start(BIN, { machine });
    const client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls });
    try {
      await work(trio, client);
    } finally {
      client.close();
      await trio.end();
    }
  }
  const directoriesOf = (trio: NativeTrio): string[] => trio.names.map((id) => path.join(trio.root, `${id}.data`));

  it('the embedded engine', () =>
    withEmbedded('kv', (trio, client) =>
      checkYoungAndRestarted({
        directories: directoriesOf(trio),
        async write() {
          await change(client, 'kv', 'key', 'create');
          await change(client, 'kv', 'key', 'remove');
        },
        start: (at) => trio.run(trio.names[at] ?? '', BIN),
        stop: async (at) => trio.server(trio.names[at] ?? '')?.stop(),
      }),
    ));

  for (const machine of ['kv', 'jobs', 'config', 'registry']) {
    it(`the embedded engine with ${machine}: one member stopped before the newest record was deleted`, () =>
      withEmbedded(machine, async (trio, client) => {
        await change(client, machine, 'older', 'create');
        await change(client, machine, 'newest', 'create');
        const follower = await until('all members to have every entry', async () => {
          const { members } = (await cli<MemberList>('member', 'list', ...trio.words, '--json')).envelope.data;
          return members.every(({ lag }) => lag === 0) && members.find(({ isLeader }) => !isLeader)?.id;
        });
        await trio.server(follower)?.stop();
        await change(client, machine, 'newest', 'remove');
        await Promise.all(trio.names.map(async (id) => trio.server(id)?.stop()));
        assertNothingWrong(directoriesOf(trio));
      }));
  }
});
