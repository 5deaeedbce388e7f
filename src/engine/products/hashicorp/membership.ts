import type { MemberList } from '../../live/member-list.ts';
import { type AddressChange, continueLines, type MembershipRules, type Reached } from '../../live/membership-rules.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { HashicorpKind } from './live/api.ts';
import { commandText, placeholder } from '../../model/command.ts';

const AUTOPILOT = {
  assignsIds: true,
  joinsByItself: true,
  startsBeforeAdd: false,
  rejoinsWithOldId: false,
  learnsNewAddresses: false,
  hasPeerUrls: false,
  rejoinMs: 12_000,
};
/** Nomad has no flag for its ports, so the start command writes this file. */
const PORT_FILE = /^-config rpc-(\d+)\.hcl$/;
export const NO_BOOTSTRAP = { bootstrap: null, 'bootstrap-expect': null };
const LOOPBACK_HOST = /^(?:localhost|\[::1\]|127(?:\.\d{1,3}){3})$/;

export const membership: Readonly<Record<HashicorpKind, MembershipRules>> = {
  consul: gossipRules('consul', {
    beforeRemoval: 'Run consul leave on it; that removes it as well',
    identify: (name, datacenter, port) => [
      `-node ${shellQuote(name)}`,
      ...(datacenter === null ? [] : [`-datacenter ${shellQuote(datacenter)}`]),
      ...(port === 8300 ? [] : [`-server-port ${port}`]),
    ],
    enclose: (setting) => setting,
  }),
  nomad: gossipRules('nomad', {
    beforeRemoval: 'Stop its agent first',
    identify: (name, region, port) => [
      // Nomad appends the region to the name.
      `-node ${shellQuote(region !== null && name.endsWith(`.${region}`) ? name.slice(0, -region.length - 1) : name)}`,
      ...(region === null ? [] : [`-region ${shellQuote(region)}`]),
      ...(port === 4647 ? [] : [`-config rpc-${port}.hcl`]),
    ],
    enclose: (setting) => `server { server_join { ${setting} } }`,
  }),
  vault: {
    ...AUTOPILOT,
    // Vault takes its id from its configuration, and only a node without data can join.
    rejoinsWithOldId: true,
    beforeRemoval: null,
    addressAdvice: (change) => (change.isAlone ? moveOnlyServer(change) : rejoinVault(change)),
    joinSettings: (list, { address }, reached) => [
      vaultJoinCommand(otherHosts(list, address)[0] ?? 'localhost', reached),
      'vault operator unseal',
    ],
    startCommand: (settings, id) => [`vault server -config ${shellQuote(`${id}.hcl`)}`, ...settings],
    guesses: 'the names of the files, that the program is vault (OpenBao: bao), and that VAULT_ADDR names the new node',
    joinChanges: () => ({}),
    joinSteps: () => [],
  },
};

/** Consul and Nomad servers find each other by gossip, which also brings back a removed server that still runs. */
function gossipRules(
  program: 'consul' | 'nomad',
  own: Pick<MembershipRules, 'beforeRemoval'> & {
    /** The flags that name the server, its cluster and its Raft port. */
    identify(name: string, cluster: string | null, port: number): string[];
    /** Puts a setting into the block that holds `retry_join`. */
    enclose(setting: string): string;
  },
): MembershipRules {
  return {
    ...AUTOPILOT,
    learnsNewAddresses: true,
    beforeRemoval: own.beforeRemoval,
    addressAdvice: (change) =>
      change.isAlone ? moveOnlyServer(change) : 'Start the server at its new address, with the same data',
    guesses: 'the data directory, the usual ports for gossip and clients, and that gossip is not encrypted',
    joinSettings(list, { name, address }) {
      const [, host = address, port = '0'] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
      return [
        // Without the right to read the agent, the cluster is known only by the name of its product.
        ...own.identify(name, list.clusterId === program ? null : list.clusterId, Number(port)),
        // Nomad accepts only an absolute path.
        `-data-dir "$PWD"/${shellQuote(`${name}.data`)}`,
        `-bind ${shellQuote(host)}`,
        ...otherHosts(list, address).map((other) => `-retry-join ${shellQuote(other)}`),
      ];
    },
    startCommand(settings) {
      const port = settings.map((flag) => PORT_FILE.exec(flag)?.[1]).find(Boolean);
      return [
        ...(port === undefined ? [] : [`echo 'ports { rpc = ${port} }' > rpc-${port}.hcl`]),
        ...continueLines([`${program} agent -server`, ...settings.map((flag) => `  ${flag}`)]),
      ];
    },
    joinChanges: (list, { address }) => ({ ...NO_BOOTSTRAP, 'retry-join': otherHosts(list, address).join(',') }),
    joinSteps: (list, { address }) => [
      {
        text:
          'With bootstrap or bootstrap_expect, servers without data may found a new, empty cluster. Remove these two ' +
          'from its configuration, and make sure that it names the running servers:',
        command: own.enclose(`retry_join = ${JSON.stringify(otherHosts(list, address))}`),
      },
    ],
  };
}

/** No other server can correct the address, so it is changed in the data. */
function moveOnlyServer({ name, address }: AddressChange): string {
  const plan = commandText('recover plan', [placeholder('data directory')], {
    'self-address': address ?? placeholder('host:port'),
  });
  return `Stop ${name}, and change the address in its data: ${plan}`;
}

/** Vault records the address of a node when it joins. A later change of cluster_addr does not update it. */
function rejoinVault({ name, address, connection = {} }: AddressChange): string {
  return (
    `Vault keeps the address with which a node joined. Remove the node: ${commandText('member remove', [name], connection)}. ` +
    `When the others have a leader, add it again: ${commandText('member add', [name, address ?? placeholder('host:port')], connection)}`
  );
}

/** The hosts of the healthy members, except the one at `address`. */
function otherHosts({ members }: MemberList, address: string): string[] {
  const others = members.filter((member) => member.healthy && !member.addresses.includes(address));
  return [...new Set(others.flatMap((other) => other.addresses.map((known) => known.replace(/:\d+$/, ''))))];
}

/** Joins through the endpoint that this tool used, unless that is a loopback address and the members are elsewhere. */
function vaultJoinCommand(memberHost: string, reached: Reached | undefined): string {
  const [endpoint = `https://${memberHost}:8200`] = reached?.endpoints ?? [];
  const url = new URL(
    endpoint.includes('://') ? endpoint : `${reached?.tls === null ? 'http' : 'https'}://${endpoint}`,
  );
  if (LOOPBACK_HOST.test(url.hostname) && !LOOPBACK_HOST.test(memberHost)) url.hostname = memberHost;
  const authority = url.protocol === 'https:' && reached?.tls?.ca != null ? '-leader-ca-cert=@ca.crt ' : '';
  return `vault operator raft join ${authority}${shellQuote(url.origin)}`;
}
