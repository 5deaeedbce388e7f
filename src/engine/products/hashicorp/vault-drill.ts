import { z } from 'zod';
import { UnreachableError } from '../../errors.ts';
import type { StartedServer } from '../../live/servers/child-server.ts';
import type { DrillDriver, DrillMember, DrillStart, ServerStatus } from '../../live/servers/driver.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { HttpClient } from '../../system/http.ts';
import { peerAddress, RAFT_MULTIPLIER } from './drill-kit.ts';
import { APIS } from './live/api.ts';
import { VaultSecrets } from './live/drill-keys.ts';
import { toHttpFailure, toNoAnswerFailure } from './live/failures.ts';
import { findVault, readSealStatus, startVault } from './vault-server.ts';

const STATUS_MS = 1000;
const READY_MS = 120_000;
const MOUNT = 'secret';
/** KV version 1 stores each secret under its own path, below the id of its mount. */
const STORAGE_PREFIX = /^logical\/[^/]+\//;

const INITIALISED = z.object({ keys: z.tuple([z.string()]), root_token: z.string() });
const LEADER = z.object({
  is_self: z.boolean(),
  leader_address: z.string(),
  raft_committed_index: z.number().optional(),
  raft_applied_index: z.number().optional(),
});

export async function openDrill(): Promise<DrillDriver | null> {
  const found = await findVault();
  if (found === null) return null;
  const vault = new PracticeVault(found.binary);
  return {
    software: `${found.title} ${found.version}`,
    firstLeaderMs: READY_MS,
    whyNoGrowth: null,
    token: () => vault.token,
    commandLine: ({ name }) => [found.title === 'Vault' ? 'vault' : 'bao', 'server', '-config', `${name}.hcl`],
    start: (member, how) => vault.start(member, how),
    prepareKeys: (endpoints) => vault.mount(endpoints),
    openKeys: (endpoints) => vault.secrets(endpoints),
    clientKey: (storedKey) => storedKey.replace(STORAGE_PREFIX, ''),
    restoresBy: 'id',
    peerAddress,
    readPlanName: ({ name }) => name,
    status: readStatus,
    async listKeys(endpoints, prefix, timeoutMs) {
      const keys = await vault.secrets(endpoints).list(prefix, timeoutMs);
      return { keys: keys.map((key) => ({ key, writes: 1 })), revision: 0 };
    },
    // A standby forwards every read to the active node.
    hashKeys: null,
    close: () => undefined,
  };
}

/** A Vault that is initialised for one drill. Its unseal key and root token exist only in this object. */
class PracticeVault {
  private keys: { readonly unseal: string; readonly token: string } | null = null;
  /** Settles when the first node has been initialised and leads. */
  private founding: Promise<unknown> | null = null;

  constructor(private readonly binary: string) {}

  get token(): string | null {
    return this.keys?.token ?? null;
  }

  secrets(endpoints: readonly string[]): VaultSecrets {
    return new VaultSecrets(this.client(), endpoints, MOUNT);
  }

  /** Starts and unseals a node. The first node that is started founds the cluster, and the others join it. */
  start(member: DrillMember, how: DrillStart): Promise<StartedServer> {
    const { founding } = this;
    if (founding === null) return (this.founding = this.run(member, how, (url) => this.initialise(url)));
    const known = how.kind === 'bootstrap' ? how.all.slice(0, 1) : how.kind === 'join' ? how.running : [];
    return this.run(member, how, async (url) => {
      await founding;
      const [leader] = known;
      if (leader !== undefined) await this.call(url, 'sys/storage/raft/join', { leader_api_addr: apiAddress(leader) });
    });
  }

  async mount([url = '']: readonly string[]): Promise<void> {
    await this.call(url, `sys/mounts/${MOUNT}`, { type: 'kv', options: { version: '1' } });
  }

  private async run(member: DrillMember, how: DrillStart, setUp: (url: string) => Promise<void>) {
    const server = await startVault({ ...member, binary: this.binary, storageSettings: storageSettings(how) });
    const url = apiAddress(member);
    try {
      await setUp(url);
      await this.call(url, 'sys/unseal', { key: this.keys?.unseal });
      // A node that joins stays sealed until it has received the leader's data.
      const hasLeader = async (): Promise<boolean> =>
        (await readSealStatus(url))?.sealed === false && (await readStatus(url))?.leader != null;
      await server.ready(hasLeader, READY_MS);
      return server;
    } catch (error) {
      await server.kill();
      throw error;
    }
  }

  private async initialise(url: string): Promise<void> {
    const made = INITIALISED.safeParse(await this.call(url, 'sys/init', { secret_shares: 1, secret_threshold: 1 }));
    if (!made.success) throw new UnreachableError('sys/init: the answer holds no keys', "Check the server's version");
    this.keys = { unseal: made.data.keys[0], token: made.data.root_token };
  }

  private async call(url: string, route: string, body: object): Promise<unknown> {
    const answer = await this.client()
      .ask(`${url}/v1/${route}`, { method: 'PUT', body: JSON.stringify(body), timeoutMs: READY_MS })
      .catch((error: unknown) => {
        throw toNoAnswerFailure(error, route, url, 'none');
      });
    if (answer.status >= 300) throw toHttpFailure(answer, route, APIS.vault);
    return tryParseJson(answer.body);
  }

  private client(): HttpClient {
    return new HttpClient({ headers: this.token === null ? {} : { [APIS.vault.tokenHeader]: this.token } });
  }
}

/** A sealed node answers with an error. No node reports its term. */
async function readStatus(url: string): Promise<ServerStatus | null> {
  const answer = await new HttpClient().ask(`${url}/v1/sys/leader`, { timeoutMs: STATUS_MS }).catch(() => null);
  const { data } = LEADER.safeParse(tryParseJson(answer?.body ?? ''));
  if (data === undefined) return null;
  return {
    self: url,
    // A node that has been elected names itself before it is active.
    leader: data.is_self ? url : ['', url].includes(data.leader_address) ? null : data.leader_address,
    role: data.is_self ? 'leader' : 'follower',
    term: null,
    commitIndex: data.raft_committed_index ?? null,
    appliedIndex: data.raft_applied_index ?? null,
  };
}

function apiAddress({ ports }: DrillMember): string {
  return `http://127.0.0.1:${ports.client}`;
}

function storageSettings({ timing }: DrillStart): string[] {
  return [
    `performance_multiplier = ${RAFT_MULTIPLIER[timing]}`,
    // By default, autopilot looks for nodes to promote only every 10 s.
    ...(timing === 'fast' ? ['autopilot_reconcile_interval = "1s"', 'autopilot_update_interval = "500ms"'] : []),
  ];
}
