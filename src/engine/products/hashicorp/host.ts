import path from 'node:path';
import { NoRaftStorageError } from '../../errors.ts';
import {
  type Bootstrap,
  type ConfigurationDocument,
  firstSetting,
  type HostRules,
  joinItems,
  type ServerProfile,
  serverProgram,
  type Settings,
  splitItems,
} from '../../model/host-rules.ts';
import { isRecord } from '../../model/is-record.ts';
import { addAgentTokenSetting } from './agent-token.ts';
import { CONSUL_IMAGES, VAULT_IMAGES } from './images.ts';
import { SEAL_PLUGINS, SEALS } from './conditions.ts';
import { addKeyServices } from './copy-conduct.ts';
import { addListenerSettings, records } from './listener.ts';
import { addLogStore, VAULT_WAL } from './log-store-setting.ts';
import { addJoinList, consulSetting, nomadSetting, vaultSetting } from './file-settings.ts';
import { CONSUL_TRIAL, NOMAD_TRIAL, VAULT_TRIAL } from './settings-trials.ts';

const RAFT_DATABASES = ['raft/wal/wal-meta.db', 'raft/raft.db'];
const RAFT_FILES = [...RAFT_DATABASES, 'raft/wal/*.wal'];

/** Any other program that is built on hashicorp/raft. */
const other: ServerProfile = {
  kind: 'hashicorp',
  programs: [
    serverProgram('rqlited', {
      addImpliedSettings: (settings, { words }) => settings.set('data-dir', words.at(-1) ?? ''),
    }),
  ],
  isLibrary: false,
  account: null,
  usualDataDirs: [],
  usualPorts: [],
  logDirectory: null,
  wrongModeEffect: null,
  // hashicorp/raft sends heartbeats independently of writes, so a slow disk only makes writes slow.
  timing: { wantedSyncMs: 50, worstSyncMs: 500, heartbeatMs: null, electionMs: null },
  installation: null,
};

const consul: ServerProfile = {
  ...other,
  kind: 'consul',
  programs: [serverProgram('consul', { subcommand: 'agent', grammar: 'hcl', appendsLists: true, inlineFlag: 'hcl' })],
  account: 'consul',
  usualDataDirs: ['/opt/consul', '/var/lib/consul'],
  usualPorts: [8300, 8301, 8500],
  installation: {
    manifests: [],
    usualSettings: ['/etc/consul.d', '/etc/consul', '/opt/consul/config'],
    images: CONSUL_IMAGES,
    devMode: { flag: 'dev', usesRaft: true },
    recognises: (settings) => settings.get('server') === 'true',
    isMember: (settings) => settings.get('server') === 'true',
    // The agent's own services, checks and tokens stay where they are.
    memberFiles: () => ['raft', 'serf', 'node-id', 'server_metadata.json'],
    databases: RAFT_DATABASES,
    heldFiles: RAFT_FILES,
    versionArguments: ['version'],
    inFile: consulSetting,
    settingsTrial: CONSUL_TRIAL,
  },
};

const nomad: ServerProfile = {
  ...other,
  kind: 'nomad',
  programs: [
    serverProgram('nomad', {
      subcommand: 'agent',
      grammar: 'hcl',
      addImpliedSettings(settings) {
        const own = firstSetting(settings, 'server.data-dir');
        if (own !== null) settings.set('data-dir', own);
      },
    }),
  ],
  account: 'nomad',
  usualDataDirs: ['/opt/nomad/data', '/var/lib/nomad'],
  usualPorts: [4646, 4647, 4648],
  installation: {
    manifests: [],
    usualSettings: ['/etc/nomad.d', '/etc/nomad', '/opt/nomad/config'],
    recognises: (settings) => settings.get('server.enabled') === 'true',
    isMember: (settings) => settings.get('server.enabled') === 'true' || settings.get('server') === 'true',
    // The same agent may be a client too, with client/ and alloc/ beside server/.
    memberFiles: (settings) => (settings.has('server.data-dir') ? null : ['server']),
    databases: [...RAFT_DATABASES.map((name) => `server/${name}`), ...RAFT_DATABASES],
    heldFiles: [...RAFT_FILES, ...RAFT_FILES.map((name) => `server/${name}`)],
    versionArguments: ['version'],
    inFile: nomadSetting,
    settingsTrial: NOMAD_TRIAL,
  },
};

const vault: ServerProfile = {
  ...other,
  kind: 'vault',
  // OpenBao's program is bao, and its images and units are called openbao.
  programs: ['vault', 'bao', 'openbao'].map((program) =>
    serverProgram(program, {
      subcommand: 'server',
      grammar: 'hcl',
      addImpliedSettings(settings, { environment }) {
        const overriding = {
          'data-dir': 'RAFT_PATH',
          name: 'RAFT_NODE_ID',
          'node-id': 'RAFT_NODE_ID',
          'cluster-addr': 'CLUSTER_ADDR',
        };
        for (const [name, variable] of Object.entries(overriding)) {
          const value = firstSetting(
            environment,
            ...(program === 'vault' ? [] : [`BAO_${variable}`]),
            `VAULT_${variable}`,
          );
          if (value !== null) settings.set(name, value);
        }
        // OpenBao has no raft-wal, and ignores the setting.
        if (program !== 'vault') settings.delete(VAULT_WAL);
      },
    }),
  ),
  account: 'vault',
  usualDataDirs: ['/opt/vault/data', '/opt/openbao/data'],
  usualPorts: [8200, 8201],
  installation: {
    manifests: [],
    usualSettings: ['/etc/vault.d', '/etc/vault', '/opt/vault/config', '/etc/openbao'],
    images: VAULT_IMAGES,
    devMode: { flag: 'dev', usesRaft: false },
    usualListener: { 'listener.address': '127.0.0.1:8200' },
    recognises: usesRaft,
    isMember: usesRaft,
    memberFiles: () => ['vault.db', 'raft', 'node-id'],
    databases: ['vault.db'],
    heldFiles: ['vault.db', ...RAFT_FILES],
    versionArguments: ['version'],
    inFile: vaultSetting,
    // Vault has no command for this. It checks its settings before it opens its storage, and listens only after that.
    settingsTrial: VAULT_TRIAL,
  },
};

function usesRaft(settings: ReadonlyMap<string, string>): boolean {
  return settings.get('storage') === 'raft' || settings.get('ha-storage') === 'raft';
}

/** Nomad cannot tell `false` from a value that is not set, so a later file never turns one of these off. */
const STAY_ON = ['server.enabled', 'client.enabled', 'tls.http', 'tls.verify_https_client'];

function addNestedSettings(settings: Settings, document: ConfigurationDocument): void {
  const areOn = STAY_ON.filter((name) => settings.get(name) === 'true');
  for (const [name, value] of document.readBlock('server', ['bootstrap-expect'])) settings.set(name, value);
  for (const [name, value] of document.readBlock('server', [
    'data-dir',
    'enabled',
    'authoritative-region',
    'raft-protocol',
  ]))
    settings.set(`server.${name}`, value);
  for (const [name, value] of document.readBlock('acl', ['enabled', 'default-policy', 'enable-token-persistence']))
    settings.set(`acl.${name}`, value);
  for (const [name, value] of document.readBlock('client', ['enabled'])) settings.set(`client.${name}`, value);
  for (const [name, value] of document.readBlock('consul', ['address', 'server-auto-join']))
    settings.set(`consul.${name}`, value);
  addAgentTokenSetting(settings, document);
  addJoinList(settings, document.content);
  addLogStore(settings, document.content);
  for (const name of ['backend', 'storage']) addVaultStorage(settings, 'storage', document.content[name]);
  for (const name of ['ha_backend', 'ha_storage']) addVaultStorage(settings, 'ha-storage', document.content[name]);
  addListenerSettings(settings, document);
  addSealSettings(settings, document);
  addKeyServices(settings, document);
  for (const name of areOn) settings.set(name, 'true');
}

/** Only the names of the blocks are kept, because their content may hold the credentials of a key service. */
function addSealSettings(settings: Settings, { content }: ConfigurationDocument): void {
  const plugins = records(content['plugin']).flatMap((block) => records(block['kms']));
  for (const [name, blocks] of [
    [SEALS, records(content['seal'])],
    [SEAL_PLUGINS, plugins],
  ] as const) {
    const all = [...splitItems(settings.get(name)), ...blocks.flatMap((block) => Object.keys(block))];
    if (all.length > 0) settings.set(name, joinItems([...new Set(all)]));
  }
}

/** A storage block replaces that of an earlier file as a whole. */
function addVaultStorage(settings: Settings, name: string, block: unknown): void {
  const first = (value: unknown): unknown => (Array.isArray(value) ? value[0] : value);
  const storage = first(block);
  const [kind, content] = isRecord(storage) ? (Object.entries(storage)[0] ?? []) : [];
  const own = first(content);
  if (kind === undefined || !isRecord(own)) return;
  settings.set(name, kind.toLowerCase());
  for (const key of ['path', 'node_id', 'raft_wal']) {
    const value = own[key];
    if (['string', 'number', 'boolean'].includes(typeof value)) settings.set(`${name}.${key}`, String(value));
    else settings.delete(`${name}.${key}`);
  }
}

/** @throws {NoRaftStorageError} When Vault does not use Raft, so that this host has no data to read. */
function completeSettings(settings: Settings, place: string): void {
  // Vault may keep its data elsewhere, and use Raft only to elect the active node.
  const raft = ['storage', 'ha-storage'].find((name) => settings.get(name) === 'raft');
  if (raft === undefined && settings.has('storage'))
    throw new NoRaftStorageError(
      `${place} keeps the data in storage "${settings.get('storage')}", which is not Raft storage`,
      settings.get('storage') === 'consul'
        ? 'Its data is in Consul, so name the servers or the data directory of Consul'
        : 'This server has no Raft data to examine, back up or recover. Use the tools of that storage',
    );
  // Nomad's server block has its own data_dir if the server's data is not below the agent's.
  const sources =
    raft === undefined
      ? { 'data-dir': 'server.data-dir' }
      : { 'data-dir': `${raft}.path`, name: `${raft}.node_id`, 'node-id': `${raft}.node_id` };
  for (const [name, source] of Object.entries(sources)) {
    const value = firstSetting(settings, source);
    if (value !== null) settings.set(name, value);
  }
}

function bootstrap(settings: ReadonlyMap<string, string>): Bootstrap | null {
  if (settings.get('bootstrap') === 'true')
    return { isAlone: true, remedy: ', and remove bootstrap from its settings' };
  const expected = Number(settings.get('bootstrap-expect') ?? 0);
  return expected > 0 ? { isAlone: expected === 1, remedy: ', and remove bootstrap_expect from its settings' } : null;
}

async function identify(dataDir: string): Promise<ServerProfile> {
  const { isVault, markedProgram } = await import('./disk/program.ts');
  if (isVault(dataDir)) return vault;
  const server = path.join(dataDir, 'server');
  const marked = markedProgram(path.join(server, 'raft'), server) ?? markedProgram(path.join(dataDir, 'raft'), dataDir);
  return marked === null ? other : { consul, nomad }[marked];
}

export const host: HostRules = {
  servers: [consul, nomad, vault, other],
  settingNames: {
    name: ['node-name', 'node', 'node-id'],
    serverId: ['node-id'],
    peerAddresses: ['cluster-addr'],
    ca: ['ca-file'],
    cert: ['cert-file'],
    key: ['key-file'],
  },
  lists: ['retry-join', 'join', 'retry-join-wan', 'join-wan'],
  switches: ['bootstrap', 'server', 'enabled'],
  addNestedSettings,
  completeSettings,
  bootstrap,
  identify,
};
