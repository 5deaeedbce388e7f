import { createPrivateKey, type KeyObject, webcrypto, X509Certificate } from 'node:crypto';
import type * as X509 from '@peculiar/x509';
import { loadX509 } from '../../system/x509.ts';
import { formatIdentityUri, type Identity } from './grpc/credentials.ts';

/** A certificate and its private key, as PEM. The caller must write the key atomically and with mode 0600. */
export interface IssuedCertificate {
  readonly certificatePem: string;
  readonly privateKeyPem: string;
}

/** The validity period of a certificate. It starts an hour in the past, because clocks differ. */
interface Validity {
  /** Days; default 3650 for the authority, 825 for what it issues. */
  readonly days?: number;
  /** The moment of issue, milliseconds since 1970; default: now. */
  readonly nowMs?: number;
}

const CURVE = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** A self-signed authority for one cluster: it signs leaves only (path length 0). */
export async function makeAuthority(name: string, validity: Validity = {}): Promise<IssuedCertificate> {
  const x509 = await loadX509();
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: [{ CN: [name] }],
    ...lifetime(validity, 3650),
    signingAlgorithm: CURVE,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return issued(certificate, keys);
}

/** Issues a member's certificate, for use as server and client. `hosts` are for tools that check host names. */
export async function issueMember(
  authority: IssuedCertificate,
  member: { clusterId: string; memberId: string; hosts?: readonly string[] },
  validity: Validity = {},
): Promise<IssuedCertificate> {
  const { clusterId, memberId, hosts = [] } = member;
  return await issue(authority, { clusterId, kind: 'member', name: memberId }, hosts, validity);
}

/** Issues a client's certificate, which cannot be used by a server. */
export async function issueClient(
  authority: IssuedCertificate,
  client: { clusterId: string; name: string },
  validity: Validity = {},
): Promise<IssuedCertificate> {
  return await issue(authority, { ...client, kind: 'client' }, [], validity);
}

/**
 * Issues a copy of a member's certificate under another id, with the same key, host names and end of validity.
 * @param issuer The trusted certificates, and the private key of one of them or of an intermediate in `present`.
 * @returns The new certificate with the rest of the chain, or null if the key belongs to no such authority.
 */
export async function reissueMember(
  present: string,
  { clusterId, memberId }: { clusterId: string; memberId: string },
  issuer: { authorities: string; authorityKey: string },
): Promise<string | null> {
  const x509 = await loadX509();
  const blocks = (pem: string): string[] =>
    pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const [leaf = '', ...chain] = blocks(present);
  const key = createPrivateKey(issuer.authorityKey);
  const signer = [...chain, ...blocks(issuer.authorities)].find((pem) => new X509Certificate(pem).checkPrivateKey(key));
  if (signer === undefined) return null;
  const [old, parent] = [new x509.X509Certificate(leaf), new x509.X509Certificate(signer)];
  const algorithm = signingAlgorithmOf(key);
  const hosts = old.getExtension(x509.SubjectAlternativeNameExtension)?.names.toJSON() ?? [];
  const parentKeyId = parent.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: [{ CN: [memberId] }],
    issuer: parent.subjectName,
    notBefore: old.notBefore,
    notAfter: old.notAfter,
    signingAlgorithm: algorithm,
    publicKey: old.publicKey,
    signingKey: await webcrypto.subtle.importKey(
      'pkcs8',
      key.export({ type: 'pkcs8', format: 'der' }),
      algorithm,
      false,
      ['sign'],
    ),
    extensions: [
      ...old.extensions.filter(
        (extension) =>
          !(
            extension instanceof x509.SubjectAlternativeNameExtension ||
            extension instanceof x509.AuthorityKeyIdentifierExtension
          ),
      ),
      new x509.SubjectAlternativeNameExtension([
        { type: 'url', value: formatIdentityUri({ clusterId, kind: 'member', name: memberId }) },
        ...hosts.filter(({ type }) => type !== 'url'),
      ]),
      ...(parentKeyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(parentKeyId)]),
    ],
  });
  return `${[certificate.toString('pem'), ...chain].join('\n')}\n`;
}

function signingAlgorithmOf({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject) {
  if (asymmetricKeyType === 'rsa') return { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  if (asymmetricKeyType === 'ed25519') return { name: 'Ed25519' };
  const bits = /384|521/.exec(asymmetricKeyDetails?.namedCurve ?? '')?.[0] ?? '256';
  return { ...CURVE, namedCurve: `P-${bits}` };
}

async function issue(
  authority: IssuedCertificate,
  identity: Identity,
  hosts: readonly string[],
  validity: Validity,
): Promise<IssuedCertificate> {
  const uri = formatIdentityUri(identity);
  const x509 = await loadX509();
  const parent = new x509.X509Certificate(authority.certificatePem);
  const signingKey = await webcrypto.subtle.importKey(
    'pkcs8',
    x509.PemConverter.decodeFirst(authority.privateKeyPem),
    CURVE,
    false,
    ['sign'],
  );
  const keys = await newKeys();
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const usages = identity.kind === 'member' ? [serverAuth, clientAuth] : [clientAuth];
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: [{ CN: [identity.name] }],
    issuer: parent.subject,
    ...lifetime(validity, 825),
    signingAlgorithm: CURVE,
    publicKey: keys.publicKey,
    signingKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages, true),
      new x509.SubjectAlternativeNameExtension(
        [
          { type: 'url', value: uri },
          ...hosts.map((host) => ({ type: isAddress(host) ? ('ip' as const) : ('dns' as const), value: host })),
        ],
        false,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(parent.publicKey),
    ],
  });
  return issued(certificate, keys);
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(CURVE, true, ['sign', 'verify']) as Promise<webcrypto.CryptoKeyPair>;
}

async function issued(certificate: X509.X509Certificate, keys: webcrypto.CryptoKeyPair): Promise<IssuedCertificate> {
  const pkcs8 = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey)).toString('base64');
  const lines = pkcs8.match(/.{1,64}/g) ?? [];
  return {
    certificatePem: `${certificate.toString('pem')}\n`,
    privateKeyPem: `-----BEGIN PRIVATE KEY-----\n${lines.join('\n')}\n-----END PRIVATE KEY-----\n`,
  };
}

function lifetime(validity: Validity, defaultDays: number): { notBefore: Date; notAfter: Date } {
  const nowMs = validity.nowMs ?? Date.now();
  return { notBefore: new Date(nowMs - HOUR_MS), notAfter: new Date(nowMs + (validity.days ?? defaultDays) * DAY_MS) };
}

/** 16 random bytes; the first bit is kept clear so that the number is positive (RFC 5280 4.1.2.2). */
function serialNumber(): string {
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return Buffer.from(bytes).toString('hex');
}

function isAddress(host: string): boolean {
  return /^[0-9.]+$/.test(host) || host.includes(':');
}
