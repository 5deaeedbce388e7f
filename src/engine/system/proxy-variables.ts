// Reads HTTPS_PROXY, HTTP_PROXY and NO_PROXY. They have no standard, so this takes what curl and Go both understand.
import { BlockList, isIP } from 'node:net';
import { orElse } from './or-else.ts';
import { addressOf, splitAddress } from './route.ts';

export interface HttpProxy {
  /** The variable that names it. */
  readonly variable: string;
  /** Without the user and the password, so that it can be shown. Null if the value is not the URL of an HTTP proxy. */
  readonly origin: string | null;
  /** The value of the header Proxy-Authorization. */
  readonly authorization: string | null;
  /** The host that is reached through it, and the variable that would have to list that host to exempt it. */
  readonly host: string;
  readonly exemptions: string;
}

/** Loopback, and the addresses of metadata services. A proxy would reach its own, and not those of this machine. */
const LOCAL = ['localhost', '127.0.0.0/8', '0.0.0.0', '::1', '169.254.0.0/16', 'fe80::/10', 'fd00:ec2::/32'];

/** Returns null if requests to this URL go directly. */
export function findProxy(url: string, env: NodeJS.ProcessEnv): HttpProxy | null {
  const find = (name: string) => [name, name.toUpperCase()].find((each) => env[each]?.trim());
  const { protocol, origin } = new URL(url);
  const variable = find(protocol === 'https:' ? 'https_proxy' : 'http_proxy');
  if (variable === undefined) return null;
  const exemptions = find('no_proxy') ?? 'NO_PROXY';
  const exempt = (env[exemptions] ?? '').toLowerCase().split(/[\s,]+/);
  const { host, port } = splitAddress(addressOf(origin));
  if ([...LOCAL, ...exempt].some((entry) => covers(entry, host.replace(/\.$/, ''), port))) return null;
  return { variable, host, exemptions, ...parseProxy(env[variable]?.trim() ?? '') };
}

/** An entry is `*`, a domain with all below it, an address or a network. A domain or an address may have a port. */
function covers(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true;
  const named = splitAddress(entry);
  if (named.port !== 0 && named.port !== port) return false;
  const domain = named.host.replace(/^\*?\.|\.$/g, '');
  if (isIP(host) === 0) return domain !== '' && `.${host}`.endsWith(`.${domain}`);
  const [address = '', bits = isIP(address) === 4 ? '32' : '128'] = named.host.split('/');
  if (isIP(address) === 0 || !/^\d+$/.test(bits)) return false;
  return orElse(() => {
    const network = new BlockList();
    network.addSubnet(address, Number(bits), familyOf(address));
    return network.check(host, familyOf(host));
  }, false);
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 4 ? 'ipv4' : 'ipv6';
}

function parseProxy(value: string): Pick<HttpProxy, 'origin' | 'authorization'> {
  const url = orElse(() => new URL(value.includes('://') ? value : `http://${value}`), null);
  // After a password with a bare / ? or #, its beginning would pass for the port.
  if (url === null || !/^https?:$/.test(url.protocol) || `${url.pathname}${url.search}${url.hash}`.includes('@'))
    return { origin: null, authorization: null };
  const login = [url.username, url.password].map((part) => orElse(() => decodeURIComponent(part), part)).join(':');
  return { origin: url.origin, authorization: login === ':' ? null : `Basic ${Buffer.from(login).toString('base64')}` };
}
