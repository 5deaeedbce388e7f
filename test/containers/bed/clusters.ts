// Clusters of three containers, in the shapes that the products' own guides for Docker give them.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { quote, waitFor } from '../../hosts/bed/processes.ts';
import { IMAGES } from '../../kubernetes/bed/images.ts';
import type { ContainerBed, Machine } from './bed.ts';

const KEYS = 20;

/** Whether a container is started, or only created. */
type Mode = 'run' | 'create';

export interface Member {
  readonly machine: Machine;
  readonly container: string;
  /** The name or address by which the other members reach it. */
  readonly peerHost: string;
  /** The port of its machine on which it takes clients. */
  readonly port: number;
  /** The flags of `docker run` for its network and its ports. */
  readonly network: readonly string[];
}

export abstract class ContainerCluster {
  /** The flags that the tool needs besides the names of the containers. */
  flags: string[] = [];

  constructor(
    readonly bed: ContainerBed,
    readonly members: readonly Member[],
  ) {}

  get names(): string {
    return this.members.map(({ container }) => container).join(',');
  }

  /** Stops a member, and empties its volume. */
  async lose({ machine, container }: Member): Promise<void> {
    await machine.engine('stop', '--time=0', container);
    const directory = await machine.engine('volume', 'inspect', '--format={{.Mountpoint}}', container);
    await machine.run('find', directory.trim(), '-mindepth', '1', '-delete');
  }

  async remove(): Promise<void> {
    for (const { machine, container } of this.members) {
      await machine.engine('stop', '--time=0', container);
      await machine.engine('rm', container);
      await machine.engine('volume', 'rm', container);
    }
  }

  /** Checks that the cluster has all its voters, and that each member gives out all keys. */
  async assertWhole(): Promise<void> {
    for (const member of this.members) {
      assert.equal(await waitFor('the keys', () => this.countKeys(member), 120_000, 500), KEYS);
      await waitFor('all voters', async () => (await this.countVoters(member)) === this.members.length, 120_000, 500);
    }
  }

  protected abstract countKeys(member: Member): Promise<number>;
  protected abstract countVoters(member: Member): Promise<number>;

  protected async create(member: Member, mode: Mode, dataDir: string, words: readonly string[]): Promise<void> {
    const { machine, container, network } = member;
    const flags = [`--name=${container}`, '--restart=always', `--volume=${container}:${dataDir}`, ...network];
    await machine.engine(
      ...(mode === 'run' ? ['run', '--detach'] : ['create']),
      ...flags,
      ...this.bed.programMounts,
      ...words,
    );
  }

  protected async call<T>({ machine, port }: Member, route: string, body?: object, ...more: string[]): Promise<T> {
    const data = body === undefined ? [] : ['--data', JSON.stringify(body)];
    const usual = ['-sSL', '--fail-with-body', '--max-time', '20'];
    const text = await machine.run('curl', ...usual, ...data, ...more, `http://${machine.address}:${port}${route}`);
    return JSON.parse(text || 'null') as T;
  }

  protected async writeKeys(write: (key: string) => Promise<unknown>): Promise<void> {
    for (let n = 0; n < KEYS; n += 1) await waitFor('a write', () => write(`key${n}`), 120_000, 300);
  }
}

/**
 * The port of the machine for the nth container that listens on `port`. It is below 32768, because the kernel gives
 * the higher ports to outgoing connections, and an engine cannot publish a port that one of those holds.
 */
const publishedPort = (n: number, port: number): number => 8000 + 2000 * n + port;

/** Three containers on one network of a machine, which know each other by name, as those of a compose file do. */
export async function onOneMachine(machine: Machine, stem: string, port: number): Promise<Member[]> {
  await machine.engine('network', 'inspect', stem).catch(() => machine.engine('network', 'create', stem));
  return [1, 2, 3].map((n) => ({
    machine,
    container: `${stem}-${n}`,
    peerHost: `server${n}`,
    port: publishedPort(n, port),
    network: [`--network=${stem}`, `--network-alias=server${n}`, `--publish=${publishedPort(n, port)}:${port}`],
  }));
}

/** Three more on the network of those, under other names and ports. */
export function beside(members: readonly Member[], stem: string, port: number): Member[] {
  return members.map(({ machine, network: [network = ''] }, at) => {
    const published = publishedPort(at + 1, port) + 1000;
    return {
      machine,
      container: `${stem}-${at + 1}`,
      peerHost: `${stem}${at + 1}`,
      port: published,
      network: [network, `--network-alias=${stem}${at + 1}`, `--publish=${published}:${port}`],
    };
  });
}

export class EtcdContainers extends ContainerCluster {
  /** Its image has no shell. */
  async install(mode: Mode): Promise<this> {
    const all = this.members.map(({ peerHost }, at) => `n${at + 1}=http://${peerHost}:2380`).join(',');
    for (const [at, member] of this.members.entries())
      await this.create(member, mode, '/etcd-data', [
        `--env=ETCD_INITIAL_CLUSTER=${all}`,
        '--env=ETCD_INITIAL_CLUSTER_STATE=new',
        IMAGES.etcd,
        '/usr/local/bin/etcd',
        `--name=n${at + 1}`,
        '--data-dir=/etcd-data',
        '--listen-client-urls=http://0.0.0.0:2379',
        '--listen-peer-urls=http://0.0.0.0:2380',
        `--advertise-client-urls=http://${member.peerHost}:2379`,
        `--initial-advertise-peer-urls=http://${member.peerHost}:2380`,
      ]);
    return this;
  }

  async start(): Promise<this> {
    await this.install('run');
    await this.writeKeys((key) => this.put(key, 'test'));
    await this.assertWhole();
    return this;
  }

  async put(key: string, value: string): Promise<void> {
    await this.call(this.members[0]!, '/v3/kv/put', { key: btoa(key), value: btoa(value) });
  }

  async memberIds(member: Member): Promise<string[]> {
    const { members } = await this.call<{ members: { ID: string }[] }>(member, '/v3/cluster/member/list', {});
    return members.map(({ ID }) => BigInt(ID).toString(16));
  }

  /** Waits until a member without a quorum runs on data that lists these members, as its campaigns show. */
  async awaitCampaignAmong({ machine, container }: Member, ids: readonly string[]): Promise<void> {
    const namesAll = async (): Promise<boolean> => {
      const { stderr } = await machine.spawn([machine.engineName, 'logs', '--tail=20', container]).ended;
      const requests = stderr.split('\n').filter((line) => line.includes('sent MsgPreVote request'));
      return ids.every((id) => requests.some((line) => line.includes(id)));
    };
    await waitFor('a campaign among the old members', namesAll, 30_000, 500);
  }

  async countKeys(member: Member): Promise<number> {
    const range = { key: btoa('key'), range_end: btoa('kez'), count_only: true };
    return Number((await this.call<{ count?: string }>(member, '/v3/kv/range', range)).count ?? 0);
  }

  protected async countVoters(member: Member): Promise<number> {
    const { members } = await this.call<{ members: { isLearner?: true }[] }>(member, '/v3/cluster/member/list', {});
    return members.filter(({ isLearner }) => isLearner !== true).length;
  }
}

/** Like the entry point of HashiCorp's image, it writes the variable to a file, and adds the directory of that file. */
const VAULT_ENTRY_POINT = `#!/bin/sh
echo "$VAULT_LOCAL_CONFIG" >/vault/config/local.json
shift
exec vault server -config=/vault/config "$@"
`;

export class VaultContainers extends ContainerCluster {
  private token = '';

  async install(mode: Mode): Promise<this> {
    const entryPoint = this.bed.file('vault-entry-point');
    fs.writeFileSync(entryPoint, VAULT_ENTRY_POINT, { mode: 0o755 });
    for (const member of this.members) {
      await member.machine.engine('volume', 'create', member.container);
      const directory = await member.machine.engine('volume', 'inspect', '--format={{.Mountpoint}}', member.container);
      const settings = fs.mkdtempSync(this.bed.file('settings-'));
      await member.machine.run('chown', '100:1000', directory.trim(), settings);
      await this.create(member, mode, '/vault/file', [
        `--volume=${entryPoint}:/usr/local/bin/docker-entrypoint.sh:ro`,
        `--volume=${settings}:/vault/config`,
        '--user=vault',
        `--env=VAULT_LOCAL_CONFIG=${JSON.stringify(this.settingsOf(member))}`,
        IMAGES.vault,
        'server',
      ]);
    }
    return this;
  }

  async start(): Promise<this> {
    await this.install('run');
    const first = this.members[0]!;
    await waitFor('Vault to listen', () => this.call(first, '/v1/sys/seal-status'), 90_000, 500);
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const { keys, root_token: token } = await this.call<{ keys: string[]; root_token: string }>(
      first,
      '/v1/sys/init',
      shares,
    );
    this.token = token;
    for (const member of this.members) {
      const isOpen = async (): Promise<boolean> =>
        !(await this.call<{ sealed: boolean }>(member, '/v1/sys/unseal', { key: keys[0] })).sealed;
      await waitFor(`${member.container} to be unsealed`, isOpen, 90_000, 1000);
    }
    await waitFor('a leader', () => this.ask(first, '/v1/sys/mounts/secret', { type: 'kv' }), 60_000, 500);
    await this.ask(first, '/v1/sys/storage/raft/autopilot/configuration', { server_stabilization_time: '2s' });
    await this.writeKeys((key) => this.ask(first, `/v1/secret/${key}`, { value: 'test' }));
    await waitFor('three voters', async () => (await this.countVoters(first)) === 3, 90_000, 500);

    const program = hashicorpBinary('vault');
    assert.ok('binary' in program);
    fs.writeFileSync(this.bed.file('token'), token);
    fs.writeFileSync(this.bed.file('unseal-key'), keys[0]!);
    const unseal = `${quote(program.binary)} write sys/unseal key=- <${quote(this.bed.file('unseal-key'))}`;
    this.flags = ['--token-file', this.bed.file('token'), '--unseal-command', unseal];
    return this;
  }

  protected async countKeys(member: Member): Promise<number> {
    return (await this.ask<{ data: { keys: string[] } }>(member, '/v1/secret?list=true')).data.keys.length;
  }

  protected async countVoters(member: Member): Promise<number> {
    type Configuration = { data: { config: { servers: { voter: boolean }[] } } };
    const { data } = await this.ask<Configuration>(member, '/v1/sys/storage/raft/configuration');
    return data.config.servers.filter(({ voter }) => voter).length;
  }

  private ask<T>(member: Member, route: string, body?: object): Promise<T> {
    return this.call<T>(member, route, body, '--header', `X-Vault-Token: ${this.token}`);
  }

  private settingsOf({ peerHost }: Member): object {
    const raft = {
      path: '/vault/file',
      node_id: peerHost,
      performance_multiplier: 1,
      autopilot_reconcile_interval: '1s',
      autopilot_update_interval: '1s',
      retry_join: this.members.map((other) => ({ leader_api_addr: `http://${other.peerHost}:8200` })),
    };
    return {
      storage: { raft },
      listener: [{ tcp: { address: '0.0.0.0:8200', tls_disable: true } }],
      api_addr: `http://${peerHost}:8200`,
      cluster_addr: `https://${peerHost}:8201`,
      disable_mlock: true,
    };
  }
}
