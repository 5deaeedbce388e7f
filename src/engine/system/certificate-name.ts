// The servers and their own clients are written in Go, whose rules for names differ from those of Node and OpenSSL.
import type { X509Certificate } from 'node:crypto';
import net from 'node:net';
import tls from 'node:tls';
import { orElse } from './or-else.ts';

/** Whether a client written in Go accepts the certificate for a host. Such a client ignores the common name. */
export function isValidForHost(certificate: X509Certificate, host: string): boolean {
  if (net.isIP(host) === 0) return hasDnsName(certificate.subjectAltName, host);
  return orElse(() => certificate.checkIP(host), undefined) !== undefined;
}

/** For the option `checkServerIdentity`. It accepts a name that either Go or Node accepts. */
export function checkServerName(host: string, certificate: tls.PeerCertificate): Error | undefined {
  if (net.isIP(host) === 0 && hasDnsName(certificate.subjectaltname, host)) return undefined;
  return tls.checkServerIdentity(host, certificate);
}

/** @param names As Node prints them. It quotes and escapes a name that holds a comma, so such a name never matches. */
function hasDnsName(names: string | undefined, host: string): boolean {
  const patterns = (names ?? '').split(', ').filter((name) => name.startsWith('DNS:'));
  return patterns.some((pattern) => matchesHost(pattern.slice('DNS:'.length), host));
}

/**
 * A wildcard stands for the whole first label, however few labels follow it, as in `*.vault-internal`.
 * @see crypto/x509, `matchHostnames`
 */
function matchesHost(pattern: string, host: string): boolean {
  const wanted = host.toLowerCase().replace(/\.$/, '').split('.');
  const labels = pattern.toLowerCase().split('.');
  if (labels.length !== wanted.length || wanted.includes('')) return false;
  return labels.every((label, at) => label === wanted[at] || (at === 0 && label === '*' && labels.length > 1));
}
