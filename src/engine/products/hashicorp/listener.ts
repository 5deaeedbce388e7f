import { type ClientListener, isGlobalAddress, isLoopback, keyPair } from '../../live/client-listener.ts';
import { isOn } from '../../live/host-checks.ts';
import { type ConfigurationDocument, firstSetting, type Settings } from '../../model/host-rules.ts';
import { isRecord } from '../../model/is-record.ts';
import { separateBlocks } from '../../model/merged-blocks.ts';
import { addressOf, hostOf, joinAddress, splitAddress } from '../../system/route.ts';
import type { HashicorpKind } from './live/api.ts';

type ReadListener = (settings: ReadonlyMap<string, string>) => ClientListener | null;

/** The blocks that describe the HTTP API, and the switches at the top level that do. */
const BLOCKS = ['ports', 'addresses', 'advertise', 'tls', 'listener'];
const SWITCHES = ['verify_incoming', 'verify_incoming_https'];
const MAX_DEPTH = 4;
const MAX_RECORDS = 16;

/** Adds the settings of the HTTP API under their full names, such as `ports.https` or `tls.defaults.ca_file`. */
export function addListenerSettings(settings: Settings, { content }: ConfigurationDocument): void {
  const add = (name: string, value: unknown, depth: number): void => {
    if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean')
      settings.set(name, String(value));
    else if (depth < MAX_DEPTH)
      for (const record of records(value))
        for (const [key, inner] of Object.entries(record)) add(`${name}.${key}`, inner, depth + 1);
  };
  for (const name of [...SWITCHES, 'verify_server_hostname']) add(`tls.${name}`, content[name], MAX_DEPTH);
  for (const name of BLOCKS.filter((block) => block !== 'listener')) add(name, content[name], 0);
  // Vault may have several listeners, whose settings must not be mixed.
  const all = records(content['listener']).flatMap((block) => records(block['tcp']).flatMap(separateBlocks));
  const listeners = all.filter(
    (block) => block['role'] !== 'metrics_only' && block['proxy_protocol_behavior'] !== 'use_always',
  );
  // One that other machines use is preferred, since a joining node needs it.
  const isPublic = ({ address }: Record<string, unknown>): boolean =>
    typeof address === 'string' && !isLoopback(splitAddress(address).host);
  const listener = listeners.find(isPublic) ?? listeners[0];
  if (listener !== undefined) add('listener', { ...VAULT_DEFAULTS, ...listener }, 0);
  const joins = records(content['storage']).flatMap((block) => records(block['raft']));
  add('listener.join', joins.flatMap((raft) => records(raft['retry_join'])).slice(0, 1), 0);
  for (const block of all) addRepeatedBlock(settings, 'listeners', { ...VAULT_DEFAULTS, ...block });
  for (const block of joins.flatMap((raft) => records(raft['retry_join']).flatMap(separateBlocks))) {
    addRepeatedBlock(settings, 'joins', block);
    if (block['auto_join'] != null) settings.set(HAS_AUTO_JOIN, 'true');
    // Only the name is kept, because a correct value may be a private key.
    const misused = PEM_KEYS.find((key) => typeof block[key] === 'string' && /^\.?\/.*$/.test(block[key]));
    if (misused !== undefined) settings.set(PATH_AS_PEM, misused);
  }
}

/** The value of auto_join is not kept, because it may hold the credentials of a cloud. */
export const HAS_AUTO_JOIN = 'joins.has-auto-join';

const PEM_KEYS = ['leader_ca_cert', 'leader_client_cert', 'leader_client_key'];
/** Names a key of retry_join that takes PEM text, and was given a path. */
export const PATH_AS_PEM = 'joins.path-as-pem';

/** The settings that are kept of each of Vault's listener and retry_join blocks. The first two tell blocks apart. */
const REPEATED = {
  listeners: ['address', 'cluster_address', 'tls_disable', 'tls_cert_file', 'tls_key_file', 'tls_client_ca_file'],
  joins: [
    'leader_api_addr',
    'leader_ca_cert_file',
    'leader_tls_servername',
    'leader_client_cert_file',
    'leader_client_key_file',
  ],
} as const;

function addRepeatedBlock(settings: Settings, kind: keyof typeof REPEATED, block: Record<string, unknown>): void {
  const values = REPEATED[kind].map((key) => {
    const value = block[key];
    return typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean' ? String(value) : '';
  });
  for (const [at, key] of REPEATED[kind].entries())
    if (values[at] !== '') settings.set(`${kind}[${values.slice(0, 2).join()}].${key}`, values[at] ?? '');
}

/** Returns the settings of each such block, from all configuration files. */
export function repeatedBlocks(settings: ReadonlyMap<string, string>, kind: keyof typeof REPEATED): Settings[] {
  const blocks = new Map<string, Settings>();
  for (const [name, value] of settings) {
    const [, prefix, block = '', key = ''] = /^(\w+)\[(.*)\]\.(\w+)$/.exec(name) ?? [];
    if (prefix === kind) blocks.set(block, (blocks.get(block) ?? new Map<string, string>()).set(key, value));
  }
  return [...blocks.values()];
}

const VAULT_DEFAULTS = { address: '127.0.0.1:8200', tls_disable: false, tls_require_and_verify_client_cert: false };

/** In JSON, a block can be a record or a list of records. */
export function records(block: unknown): Record<string, unknown>[] {
  return (Array.isArray(block) ? (block as unknown[]).slice(0, MAX_RECORDS) : [block]).filter(isRecord);
}

/** The first address of a list. Returns null for a template, whose result only the running server knows. */
function firstHost(list: string): string | null {
  const words = list.replaceAll(/\{\{.*?\}\}/gs, '{}').split(/\s+/);
  return words.map((word) => word.replace(/^\[(.*)\]$/, '$1')).find((word) => /^[\w.:%-]+$/.test(word)) ?? null;
}

const consul: ReadListener = (settings) => {
  const setting = (...names: string[]): string | null => firstSetting(settings, ...names);
  const tls = (name: string, old = name.replaceAll('_', '-')): string | null =>
    setting(`tls.https.${name}`, `tls.defaults.${name}`, old);
  const [listener] = (['https', 'http'] as const).flatMap((scheme) => {
    const port = Number(setting(`${scheme}-port`, `ports.${scheme}`) ?? (scheme === 'http' ? 8500 : -1));
    const bound = setting(`addresses.${scheme}`, 'client', 'client-addr') ?? '127.0.0.1';
    return port > 0 && !/^unix:\S+$/.test(bound)
      ? [{ host: firstHost(bound), port, isSecure: scheme === 'https' }]
      : [];
  });
  if (listener === undefined) return null;
  const verifies = ['tls.https.verify_incoming', 'tls.defaults.verify_incoming', ...SWITCHES.map((n) => `tls.${n}`)];
  const own = firstHost(setting('advertise', 'advertise-addr', 'bind', 'bind-addr') ?? '');
  return {
    ...listener,
    advertised: null,
    ownHost: own,
    serverCert: tls('cert_file'),
    authorities: [tls('ca_file') ?? []].flat(),
    clientPairs: verifies.some((name) => isOn(setting(name))) ? keyPair(tls('cert_file'), tls('key_file')) : [],
    peerPair: null,
  };
};

const nomad: ReadListener = (settings) => {
  const setting = (...names: string[]): string | null => firstSetting(settings, ...names);
  const cert = setting('tls.cert_file');
  return {
    host: firstHost(setting('addresses.http', 'bind', 'bind-addr') ?? '0.0.0.0'),
    port: Number(setting('ports.http') ?? 4646),
    // Its certificate names the role and the region, and usually not this address.
    advertised: null,
    ownHost: firstHost(splitAddress(setting('advertise.http') ?? '').host),
    isSecure: isOn(setting('tls.http')),
    serverCert: cert,
    authorities: [setting('tls.ca_file') ?? []].flat(),
    clientPairs: isOn(setting('tls.verify_https_client')) ? keyPair(cert, setting('tls.key_file')) : [],
    peerPair: null,
  };
};

const vault: ReadListener = (settings) => {
  const setting = (name: string): string | null => firstSetting(settings, name);
  const address = setting('listener.address');
  const port = Number(/:(\d+)$/.exec(address ?? '')?.[1] ?? 0);
  if (address === null || port === 0) return null;
  const bound = address.slice(0, address.lastIndexOf(':'));
  const host = bound === '' ? '' : firstHost(bound);
  // The address for clients is often that of a load balancer. The one for other members never is.
  const api = splitAddress(addressOf(setting('api-addr') ?? ''));
  const ownHost = firstHost(hostOf(setting('cluster-addr') ?? ''));
  const advertised = joinAddress(api.host, api.port);
  const cert = setting('listener.tls_cert_file');
  const pairs = [
    ...keyPair(setting('listener.join.leader_client_cert_file'), setting('listener.join.leader_client_key_file')),
    ...keyPair(cert, setting('listener.tls_key_file')),
  ];
  return {
    host,
    port,
    advertised: [ownHost, host].includes(api.host) && isGlobalAddress(advertised) ? advertised : null,
    ownHost,
    isSecure: !isOn(setting('listener.tls_disable')),
    serverCert: cert,
    authorities: ['listener.join.leader_ca_cert_file', 'listener.tls_client_ca_file'].flatMap((n) => setting(n) ?? []),
    clientPairs: isOn(setting('listener.tls_require_and_verify_client_cert')) ? pairs : [],
    peerPair: null,
  };
};

export const readListener: Readonly<Record<HashicorpKind, ReadListener>> = { consul, nomad, vault };
