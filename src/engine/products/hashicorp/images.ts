// What the scripts of the official images, and of Bitnami's Consul, do before they start the server.
import {
  bitnamiStarter,
  type EntryPoint,
  NOTHING_ADDED,
  type ServerImage,
  valueInScript,
} from '../../model/server-image.ts';

/** Only the running server knows the address of an interface, as with a template. */
function addressOfInterface({ environment }: EntryPoint, variable: string): string | null {
  const device = environment.get(variable) ?? '';
  return device === '' ? null : `{{ GetInterfaceIP "${device}" }}`;
}

function localFile({ environment }: EntryPoint, variable: string, directory: string): Record<string, string> {
  const text = environment.get(variable) ?? '';
  return text === '' ? {} : { [`${directory}/local.json`]: text };
}

const flagIfSet = (name: string, value: string | null) => (value === null ? [] : [{ name, value }]);

const OFFICIAL_CONSUL: ServerImage = {
  programs: ['consul'],
  describeStart(entry) {
    const { environment } = entry;
    const configDirectory = valueInScript(entry, 'CONSUL_CONFIG_DIR', '/consul/config');
    const [uid, gid] = [valueInScript(entry, 'CONSUL_UID', ''), valueInScript(entry, 'CONSUL_GID', '')];
    const always = {
      ...NOTHING_ADDED,
      files: localFile(entry, 'CONSUL_LOCAL_CONFIG', configDirectory ?? '/consul/config'),
      user: environment.has('CONSUL_DISABLE_PERM_MGMT') ? null : `${uid || 'consul'}:${gid ?? ''}`,
    };
    if (!entry.buildsCommand) return always;
    const clientFlag = valueInScript(entry, 'CONSUL_CLIENT', '');
    const [, named] = /^--?client[= ](\S+)$/.exec(clientFlag ?? '') ?? [];
    const ofDevice = named === undefined ? addressOfInterface(entry, 'CONSUL_CLIENT_INTERFACE') : null;
    return {
      ...always,
      flags: [
        {
          name: 'data-dir',
          value: valueInScript(entry, 'CONSUL_DATA_DIR', '/consul/data'),
          variable: 'CONSUL_DATA_DIR',
        },
        ...flagIfSet('bind', addressOfInterface(entry, 'CONSUL_BIND_INTERFACE')),
        ...flagIfSet('client', named ?? ofDevice),
      ],
      configDirectory: configDirectory ?? '/consul/config',
      unread: [
        ...(configDirectory === null ? ['CONSUL_CONFIG_DIR'] : []),
        ...(clientFlag === null ? ['CONSUL_CLIENT'] : []),
        ...(ofDevice === null ? [] : [`the address of ${environment.get('CONSUL_CLIENT_INTERFACE')}`]),
      ],
    };
  },
};

const BITNAMI_SETTINGS = '/opt/bitnami/consul/conf';

const BITNAMI_CONSUL: ServerImage = {
  programs: ['consul'],
  starter: bitnamiStarter('consul', 'agent'),
  describeStart(entry) {
    if (!entry.buildsCommand) return NOTHING_ADDED;
    const given = (name: string): string | null => entry.environment.get(`CONSUL_${name}`) || null;
    const main = `${BITNAMI_SETTINGS}/consul.json`;
    // The first start writes this file, unless one is mounted there.
    const written = {
      data_dir: '/bitnami/consul',
      node_name: given('NODE_NAME') ?? undefined,
      datacenter: given('DATACENTER') ?? 'dc1',
      bootstrap_expect: given('BOOTSTRAP_EXPECT') ?? 1,
      retry_join: [given('RETRY_JOIN_ADDRESS') ?? given('RETRY_JOIN') ?? '127.0.0.1'],
      addresses: { http: given('CLIENT_LAN_ADDRESS') ?? '0.0.0.0' },
      ports: {
        http: given('HTTP_PORT_NUMBER') ?? 8500,
        serf_lan: given('SERF_LAN_PORT_NUMBER') ?? 8301,
        server: given('RPC_PORT_NUMBER') ?? 8300,
      },
    };
    return {
      ...NOTHING_ADDED,
      flags: [
        ...flagIfSet('server', (given('AGENT_MODE') ?? given('SERVER_MODE') ?? 'server') === 'server' ? '' : null),
        ...flagIfSet('bind', given('BIND_ADDR') ?? addressOfInterface(entry, 'CONSUL_BIND_INTERFACE')),
      ],
      files: {
        ...(entry.readFile(main) === null && { [main]: JSON.stringify(written) }),
        ...localFile(entry, 'CONSUL_LOCAL_CONFIG', BITNAMI_SETTINGS),
      },
      configDirectory: BITNAMI_SETTINGS,
      user: 'consul',
    };
  },
};

export const CONSUL_IMAGES = [OFFICIAL_CONSUL, BITNAMI_CONSUL];

function vaultImage(programs: readonly string[], name: string, prefix: string): ServerImage {
  const directory = `/${name}/config`;
  return {
    programs,
    describeStart(entry) {
      const address = addressOfInterface(entry, `${prefix}_CLUSTER_INTERFACE`);
      const url = entry.environment.get(`${prefix}_CLUSTER_ADDR`) || 'https://0.0.0.0:8201';
      return {
        ...NOTHING_ADDED,
        variables: address === null ? {} : { [`${prefix}_CLUSTER_ADDR`]: url.replace(/(?<=:\/\/).*(?=:)/, address) },
        files: localFile(entry, `${prefix}_LOCAL_CONFIG`, directory),
        configDirectory: entry.buildsCommand ? directory : null,
        user: name,
      };
    },
  };
}

export const VAULT_IMAGES = [vaultImage(['vault'], 'vault', 'VAULT'), vaultImage(['bao', 'openbao'], 'openbao', 'BAO')];
