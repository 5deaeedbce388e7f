import net from 'node:net';
import { splitAddress } from '../system/route.ts';

/** The files of a certificate and its key. */
export interface KeyPairFiles {
  readonly cert: string;
  readonly key: string;
}

/** Where and how a server takes clients, according to its settings. Paths are written as in the settings. */
export interface ClientListener {
  /** The address that it binds to. It may be a wildcard, and is null if only the running server knows it. */
  readonly host: string | null;
  readonly port: number;
  /** The `host:port` that it tells clients, if that is its own and not that of a load balancer. */
  readonly advertised: string | null;
  /** A name or address of its machine that is in the settings, to show in place of a wildcard. */
  readonly ownHost?: string | null;
  readonly isSecure: boolean;
  /** The certificate that it shows. */
  readonly serverCert: string | null;
  /** The authorities that it trusts. They have usually issued its own certificate too. */
  readonly authorities: readonly string[];
  /** The certificates that a client on its host might use, the best first. Empty if it asks for none. */
  readonly clientPairs: readonly KeyPairFiles[];
  /** The certificate that it shows to other members, if that is a different one. */
  readonly peerPair: KeyPairFiles | null;
}

export function keyPair(cert: string | null, key: string | null): KeyPairFiles[] {
  return cert === null || key === null ? [] : [{ cert, key }];
}

export function isWildcard(host: string): boolean {
  return ['', '0.0.0.0', '::'].includes(host);
}

export function isLoopback(host: string): boolean {
  return host.toLowerCase() === 'localhost' || host === '::1' || (net.isIPv4(host) && host.startsWith('127.'));
}

/** Whether `host:port` names one machine, wherever it is used. */
export function isGlobalAddress(address: string): boolean {
  const { host, port } = splitAddress(address);
  return port > 0 && /^[\w.:%-]+$/.test(host) && !isWildcard(host) && !isLoopback(host);
}
