import { isWildcard } from '../../live/client-listener.ts';
import {
  type CertificatePort,
  type ConfiguredCertificate,
  type ConfiguredListener,
  type ConfiguredServer,
  isOn,
} from '../../live/host-checks.ts';
import { firstSetting, listUnread } from '../../model/host-rules.ts';
import { addressOf, hostOf, joinAddress, splitAddress } from '../../system/route.ts';
import { repeatedBlocks } from './listener.ts';
import type { HashicorpKind } from './live/api.ts';

type Settings = ConfiguredServer['settings'];

/** The certificates and listeners in the settings of one product. */
interface NetworkSettings {
  certificates(server: ConfiguredServer): ConfiguredCertificate[];
  listeners(settings: Settings): ConfiguredListener[];
}

/** A template or a list may stand for any address. A port below 1 turns the listener off. */
function listenerAt(bound: string, port: number): ConfiguredListener[] {
  if (!(port > 0) || /^unix:\S+$/.test(bound)) return [];
  const host = bound.replace(/^\[(.*)\]$/, '$1');
  return [{ address: joinAddress(/^[\w.:-]+$/.test(host) ? host : '0.0.0.0', port) }];
}

/** An agent reads all its TLS files again at SIGHUP. */
function agentPort([listener]: readonly ConfiguredListener[], firstByte?: number): CertificatePort | undefined {
  return listener && { ...listener, ...(firstByte && { firstByte }), reloads: ['certificate', 'authority'] };
}

/** The bytes with which a client of the RPC port asks for TLS. */
const RPC_TLS = { consul: 3, nomad: 4 };

function consulListeners(settings: Settings): Record<'rpc' | 'gossip' | 'http' | 'https', ConfiguredListener[]> {
  // A value of -hcl or a file that could not be read may set any port.
  if (listUnread(settings).length > 0) return { rpc: [], gossip: [], http: [], https: [] };
  const setting = (...names: string[]): string | null => firstSetting(settings, ...names);
  const port = (name: string, usual: number): number =>
    Number(setting(`${name.replace('_', '-')}-port`, `ports.${name}`) ?? usual);
  const own = setting('bind', 'bind-addr') ?? '';
  const client = (name: string): string => setting(`addresses.${name}`, 'client', 'client-addr') ?? '127.0.0.1';
  return {
    rpc: listenerAt(own, port('server', 8300)),
    gossip: listenerAt(setting('serf-lan-bind', 'serf-lan') ?? own, port('serf_lan', 8301)),
    http: listenerAt(client('http'), port('http', 8500)),
    https: listenerAt(client('https'), port('https', -1)),
  };
}

const NOMAD_PORTS = { http: 4646, rpc: 4647, serf: 4648 };

function nomadListener(settings: Settings, name: keyof typeof NOMAD_PORTS): ConfiguredListener[] {
  return listenerAt(
    firstSetting(settings, `addresses.${name}`, 'bind', 'bind-addr') ?? '',
    Number(settings.get(`ports.${name}`) ?? NOMAD_PORTS[name]),
  );
}

const consul: NetworkSettings = {
  certificates({ settings, locate }) {
    const setting = (...names: string[]): string | null => firstSetting(settings, ...names);
    // Since 1.12 each protocol can have its own files. The keys at the top level are the older form of tls.defaults.
    const filesOf = (protocol: string) => {
      const [certificate = null, key = null, ca = null] = ['cert', 'key', 'ca'].map((name) =>
        locate(setting(`tls.${protocol}.${name}_file`, `tls.defaults.${name}_file`, `${name}-file`)),
      );
      return certificate === null ? [] : [{ certificate, key, ca }];
    };
    const verifies = ['internal_rpc.', 'defaults.', ''].map((block) => `tls.${block}verify_server_hostname`);
    const domain = (setting('domain') ?? 'consul').replace(/\.$/, '');
    const names = isOn(setting(...verifies)) ? [`server.${setting('datacenter') ?? 'dc1'}.${domain}`] : [];
    const [rpc] = filesOf('internal_rpc');
    const listeners = consulListeners(settings);
    const atHttps = ({ certificate }: { certificate: string }) =>
      certificate === filesOf('https')[0]?.certificate ? agentPort(listeners.https) : undefined;
    const forClients = [...filesOf('https'), ...filesOf('grpc')]
      .filter(({ certificate }, at, all) => all.findIndex((other) => other.certificate === certificate) === at)
      .filter(({ certificate }) => certificate !== rpc?.certificate)
      .map(({ ca, ...pair }) => ({
        name: 'certificate',
        ...pair,
        ca: null,
        trusts: [ca ?? []].flat(),
        shownAt: atHttps(pair),
      }));
    const name = forClients.length === 0 ? 'certificate' : 'peer-certificate';
    if (rpc === undefined) return forClients;
    // The port for clients shows the authority of the RPC port only if it has the same one.
    const isShared = rpc.ca === filesOf('https')[0]?.ca;
    const shownAt = (isShared ? atHttps(rpc) : undefined) ?? agentPort(listeners.rpc, RPC_TLS.consul);
    return [...forClients, { name, ...rpc, names, shownAt }];
  },
  listeners: (settings) => Object.values(consulListeners(settings)).flat(),
};

const nomad: NetworkSettings = {
  certificates({ settings, locate }) {
    const file = (name: string): string | null => locate(firstSetting(settings, `tls.${name}_file`));
    const [certificate, isForRpc] = [file('cert'), isOn(settings.get('tls.rpc'))];
    if (certificate === null || !(isForRpc || isOn(settings.get('tls.http')))) return [];
    const verifies = isForRpc && isOn(settings.get('tls.verify_server_hostname'));
    const names = verifies ? [`server.${firstSetting(settings, 'region') ?? 'global'}.nomad`] : [];
    const authority = isForRpc ? { ca: file('ca') } : { ca: null, trusts: [file('ca') ?? []].flat() };
    const shownAt = isOn(settings.get('tls.http'))
      ? agentPort(nomadListener(settings, 'http'))
      : agentPort(nomadListener(settings, 'rpc'), RPC_TLS.nomad);
    return [{ name: 'certificate', certificate, key: file('key'), ...authority, names, shownAt }];
  },
  listeners: (settings) => (['http', 'rpc', 'serf'] as const).flatMap((name) => nomadListener(settings, name)),
};

const vault: NetworkSettings = {
  certificates({ settings, locate }) {
    const joins = repeatedBlocks(settings, 'joins');
    const files = (block: ReadonlyMap<string, string>, ...names: string[]): (string | null)[] =>
      names.map((name) => locate(firstSetting(block, name)));
    const serverNames = [...new Set(joins.flatMap((join) => firstSetting(join, 'leader_tls_servername') ?? []))];
    const api = addressOf(settings.get('api-addr') ?? '');
    const listeners = repeatedBlocks(settings, 'listeners').flatMap((block): ConfiguredCertificate[] => {
      const [certificate = null, key = null, ca] = files(block, 'tls_cert_file', 'tls_key_file', 'tls_client_ca_file');
      if (certificate === null || isOn(block.get('tls_disable'))) return [];
      const [bound, { host, port }] = [splitAddress(block.get('address') ?? ''), splitAddress(api)];
      // The address for clients may be that of a load balancer, which has a certificate of its own.
      const isOwn =
        host === bound.host || (isWildcard(bound.host) && host === hostOf(settings.get('cluster-addr') ?? ''));
      const isAdvertised = isOwn && port === bound.port && /^[\w.:-]+$/.test(host);
      const names = isAdvertised && serverNames.length === 0 ? [host] : [];
      // Every node usually has the same retry_join blocks, so the others expect the same name from this one.
      const likelyNames = isAdvertised && serverNames.length === 1 ? serverNames : [];
      const [listener] = listenerAt(bound.host, bound.port);
      const shownAt = listener && { ...listener, reloads: ['certificate'] as const };
      return [
        { name: 'certificate', certificate, key, ca: null, trusts: [ca ?? []].flat(), names, likelyNames, shownAt },
      ];
    });
    const clients = joins.flatMap((block): ConfiguredCertificate[] => {
      const [certificate = null, key = null] = files(block, 'leader_client_cert_file', 'leader_client_key_file');
      return certificate === null ? [] : [{ name: 'join-certificate', certificate, key, ca: null }];
    });
    const authorities = joins
      .flatMap((block) => files(block, 'leader_ca_cert_file')[0] ?? [])
      .map((certificate) => ({ name: 'join-authority', certificate, key: null, ca: null, isAuthority: true as const }));
    return [...listeners, ...clients, ...authorities];
  },
  listeners: (settings) =>
    repeatedBlocks(settings, 'listeners').flatMap((block) => {
      const split = (address: string): [string, number] => {
        const at = address.lastIndexOf(':');
        return [address.slice(0, at), Number(address.slice(at + 1))];
      };
      const [host, port] = split(block.get('address') ?? '');
      const cluster = firstSetting(block, 'cluster_address');
      const forMembers = cluster === null ? listenerAt(host, port + 1) : listenerAt(...split(cluster));
      return [...listenerAt(host, port), ...forMembers.map((each) => ({ ...each, opensLater: true as const }))];
    }),
};

export const NETWORK_SETTINGS: Readonly<Record<HashicorpKind, NetworkSettings>> = { consul, nomad, vault };
