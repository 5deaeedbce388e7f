import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  hashicorpBinary,
  type HashicorpProduct,
  HashicorpServers,
  olderBinary,
} from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { type Build, type ClusterMaker, expiredValidity, type Task } from '../cluster.ts';

interface Rights {
  readonly variable: string;
  /** The policy for each task. Null stands for a management token. */
  readonly policies: Readonly<Record<Task, string | null>>;
  /** Where the older build needs more. */
  readonly olderPolicies?: Partial<Rights['policies']>;
  /** Stores the policy and returns a token that has no other. */
  issue(servers: HashicorpServers, name: string, policy: string): Promise<unknown>;
}

const vaultPath = (path: string, ...capabilities: string[]): string =>
  `path "${path}" { capabilities = ${JSON.stringify(capabilities)} }\n`;
const VAULT_LOOK =
  vaultPath('sys/storage/raft/configuration', 'read') + vaultPath('sys/storage/raft/autopilot/state', 'read');

const RIGHTS: Readonly<Record<HashicorpProduct, Rights>> = {
  consul: {
    variable: 'CONSUL_HTTP_TOKEN',
    policies: {
      look: 'operator = "read"',
      backup: 'acl = "write"',
      change: 'operator = "write"\nkey_prefix "raft-inspector/" { policy = "write" }',
    },
    async issue(servers, Name, Rules) {
      await servers.call(0, '/v1/acl/policy', { Name, Rules }).catch(unlessStored);
      return (await servers.call(0, '/v1/acl/token', { Policies: [{ Name }] }))['SecretID'];
    },
  },
  nomad: {
    variable: 'NOMAD_TOKEN',
    // Nomad shows its Raft configuration to management tokens only.
    policies: { look: null, backup: 'operator { capabilities = ["snapshot-save"] }', change: null },
    olderPolicies: { backup: null },
    async issue(servers, Name, Rules) {
      await servers.call(0, `/v1/acl/policy/${Name}`, { Name, Rules });
      return (await servers.call(0, '/v1/acl/token', { Type: 'client', Policies: [Name] }))['SecretID'];
    },
  },
  vault: {
    variable: 'VAULT_TOKEN',
    policies: {
      look: VAULT_LOOK,
      backup: vaultPath('sys/storage/raft/snapshot', 'read'),
      change: `${VAULT_LOOK}${vaultPath('sys/storage/raft/remove-peer', 'update')}${vaultPath('sys/step-down', 'update', 'sudo')}`,
    },
    async issue(servers, name, policy) {
      await servers.call(0, `/v1/sys/policies/acl/${name}`, { policy });
      const { auth } = await servers.call(0, '/v1/auth/token/create', { policies: [name], no_default_policy: true });
      return (auth as { client_token: string }).client_token;
    },
  },
};

function unlessStored(error: Error): void {
  if (!error.message.includes('already exists')) throw error;
}

export function hashicorp(product: HashicorpProduct): ClusterMaker {
  const find = (build: Build) => (build === 'older' ? olderBinary(product) : hashicorpBinary(product));
  const binary = (build: Build): string => (find(build) as { binary: string }).binary;
  const { variable, policies, olderPolicies } = RIGHTS[product];
  return {
    missing(build) {
      const found = find(build);
      return 'missing' in found ? found.missing : null;
    },
    async start(build, certificates) {
      const current = binary('current');
      const startServers = (program: string, size: number): Promise<HashicorpServers> =>
        HashicorpServers.start(product, program, product === 'vault' ? null : randomUUID(), 0, 'tls', {
          size,
          certificates,
          isQuick: true,
        });
      const servers = await startServers(binary(build), 3);
      const secrets = new Map<string, string | null>();
      const issueTokens = async (wanted: Partial<Rights['policies']>): Promise<void> => {
        for (const [task, policy] of Object.entries(wanted)) {
          const issue = async (): Promise<string | null> =>
            policy === null ? servers.token : String(await RIGHTS[product].issue(servers, task, policy));
          secrets.set(task, await until(`a token to ${task}`, issue));
        }
      };
      await issueTokens({ ...policies, ...(build === 'older' && olderPolicies) });
      const isRunning = (at: number): boolean => servers.server(at)?.hasEnded === false;
      const install = async (at: number, validity = {}): Promise<void> => {
        servers.writeCertificate(at, await certificates.member('server', validity));
        const pid = servers.server(at)?.pid;
        if (pid !== undefined) process.kill(pid, 'SIGHUP');
      };
      const leaderSeenBy = async (at: number): Promise<number> => {
        if (product === 'vault') return (await servers.call(at, '/v1/sys/leader'))['is_self'] === true ? at : -1;
        const address: unknown = await servers.call(at, '/v1/status/leader');
        return [0, 1, 2].findIndex((other) => servers.address(other) === address);
      };

      return {
        endpoints: servers.endpoints,
        names: ['s1', 's2', 's3'].map((name) => (product === 'nomad' ? `${name}.global` : name)),
        version: /v(\d+\.\d+\.\d+)/.exec(execFileSync(current, ['version'], { encoding: 'utf8' }))?.[1] ?? '',
        program: current,
        variable,
        guardsMemberList: true,
        strangerRule: 'mixed-clusters',
        rejoins: product !== 'vault',
        secret: (task) => secrets.get(task) ?? null,
        directory: (at) => servers.directory(at),
        async leader() {
          const seen = await Promise.all([0, 1, 2].filter(isRunning).map((at) => leaderSeenBy(at).catch(() => -1)));
          return seen.find((at) => at >= 0) ?? null;
        },
        afterUpgrade: () => issueTokens(olderPolicies === undefined ? {} : policies),
        isRunning,
        pid: (at) => servers.server(at)?.pid,
        kill: (at) => servers.stop(at),
        restart: (at) => servers.restart(at, current),
        async startRemoved(at) {
          await servers.run(at, current);
          await servers.unseal(at, 5000).catch(() => undefined);
        },
        // A server that was restarted is sealed.
        seal:
          product === 'vault'
            ? async (at) => {
                await servers.stop(at);
                await servers.run(at, current);
                await until('the seal', async () => (await servers.call(at, '/v1/sys/seal-status'))['sealed'] === true);
              }
            : null,
        expire: (at) => install(at, expiredValidity()),
        renew: (at) => install(at),
        async startStranger() {
          const other = await startServers(current, 1);
          return { endpoint: other.endpoints[0] ?? '', end: () => other.end() };
        },
        end: () => servers.end(),
      };
    },
  };
}
