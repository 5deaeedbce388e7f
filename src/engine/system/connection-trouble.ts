import type { CertificateFlaw } from '../model/calls.ts';

/** The reason why no connection could be made, which means that the call was never sent. */
export interface ConnectionTrouble {
  /** Completes a sentence that begins with the endpoint, as in "10.0.0.1:2379 refuses connections". */
  readonly says: string;
  /** What to check. */
  readonly check: string;
  /** Set where the time ran out without any sign of life from the endpoint. */
  readonly isSilent?: true;
  /** Set where a server is there, but the two sides do not agree on the protocol or on a certificate. */
  readonly isMismatch?: true;
  /** Set if the mismatch is that the certificate of the server was not accepted. */
  readonly flaw?: CertificateFlaw;
}

const CERTIFICATES = 'Check --cacert, --cert and --key, and that the endpoint is a name or address in its certificate';

/**
 * The library has no codes for these, only its sentences (grpc-js 1.14, `subchannel.ts` and
 * `load-balancer-pick-first.ts`).
 */
const TROUBLES: readonly (readonly [RegExp, ConnectionTrouble])[] = [
  [
    /ECONNREFUSED/,
    {
      says: 'refuses connections',
      check: 'Nothing listens there. Check that the member runs, and that the endpoint is its client address',
    },
  ],
  [
    /Name resolution failed|ENOTFOUND|EAI_AGAIN/,
    { says: 'has an unknown host name', check: 'Check the spelling of --endpoint' },
  ],
  [
    /EHOSTUNREACH|ENETUNREACH|ETIMEDOUT/,
    { says: 'cannot be reached over the network', check: 'Check the address, routes and firewalls' },
  ],
  [
    /Protocol error/,
    {
      isMismatch: true,
      says: 'is an HTTP port of another server, neither etcd nor the embedded engine',
      check: 'Check the port in --endpoint: by default etcd takes clients at 2379',
    },
  ],
  [
    /wrong version number|packet length too long/,
    {
      isMismatch: true,
      says: 'does not speak TLS',
      check: 'Write the endpoint with http://, or leave out --cacert, --cert and --key',
    },
  ],
  [
    /alert certificate expired/,
    {
      isMismatch: true,
      says: 'refuses the client certificate, which has expired',
      check: 'Use a new one: --cert and --key',
    },
  ],
  [
    /alert (?:bad|unsupported|revoked|unknown) certificate|alert certificate (?:revoked|unknown)|alert unknown ca/,
    {
      isMismatch: true,
      says: 'refuses the client certificate',
      check: 'It may have expired, or be of an authority that the member does not know: --cert and --key',
    },
  ],
  [
    /certificate has expired/,
    {
      isMismatch: true,
      flaw: 'expired',
      says: 'shows a certificate that has expired',
      check: 'Renew the certificate of that member, or of its authority',
    },
  ],
  [
    /unable to (?:verify the first|get (?:local )?issuer) certificate|self.signed certificate|certificate signature failure/,
    {
      isMismatch: true,
      flaw: 'authority',
      says: 'shows a certificate that no trusted authority has issued',
      check:
        'Name the authority of this cluster with --cacert. With kubeadm that is /etc/kubernetes/pki/etcd/ca.crt, ' +
        'and not the ca.crt above it',
    },
  ],
  [
    /certificate|altnames|handshake|secure TLS connection|SSL|TLS/i,
    { isMismatch: true, says: 'does not agree on a TLS connection', check: CERTIFICATES },
  ],
  [
    /No connection established/,
    {
      isMismatch: true,
      says: 'closes the connection before it answers',
      check: 'With TLS, add --cacert, --cert and --key. Without, check that this is the port for clients',
    },
  ],
  [
    /Failed to connect before the deadline|Waiting for LB pick|waiting for name resolution/,
    {
      says: 'does not answer in time',
      isSilent: true,
      check: 'Check that the member runs and that no firewall is between, or give more --timeout',
    },
  ],
];

/**
 * Classifies the error text of a failed call. Returns null if a connection was made, so the request may have arrived.
 */
export function connectionTrouble(details: string): ConnectionTrouble | null {
  if (
    !/No connection established|Name resolution failed|Failed to connect before the deadline|LB pick|for name resolution/.test(
      details,
    )
  )
    return null;
  const names =
    /does not match certificate's altnames: .*?(?:cert's (?:altnames|list|CN): )(.*?)(?:\.? Resolution note| \(20|$)/s.exec(
      details,
    )?.[1];
  if (names !== undefined)
    return {
      isMismatch: true,
      flaw: 'name',
      says: `shows a certificate for other names: ${
        names
          .replaceAll(/DNS:|IP Address:/g, '')
          .trim()
          .slice(0, 300) || 'it has no IP address'
      }`,
      check: 'Use one of its names in the endpoint, or reissue the certificate',
    };
  return TROUBLES.find(([words]) => words.test(details))?.[1] ?? null;
}
