import { createPrivateKey, X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import { ownerName } from '../../../system/permission.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { type DoctorCheck, good, unread, warning, wrong, shellFix } from '../check.ts';

/** The files of one of a member's certificates. */
export interface CertificateFiles {
  /** The name of its check: `certificate` or `peer-certificate`. */
  readonly name: string;
  readonly certificate: string;
  readonly key: string | null;
  readonly ca: string | null;
}

export interface CertificateUse {
  /** The hosts at which others reach the member. */
  readonly hosts: readonly string[];
  /** The user that the server runs as, if that is known. */
  readonly uid: number | null;
  readonly nowMs: number;
  /** The machine that has the files; this one by default. */
  readonly machine?: PemSource;
}

export interface PemSource {
  /** @throws {NodeJS.ErrnoException} */
  read(file: string): { text: string; uid: number; mode: number };
  ownerName(uid: number): string;
}

const HERE: PemSource = { read: readPem, ownerName };

const DAY_MS = 86_400_000;
const SOON_DAYS = 30;
const PEM_PART = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;
export const MAX_PEM_BYTES = 1024 * 1024;

/** Checks the validity period, names, issuer and key of a certificate, and returns the worst result. */
export function checkCertificate(files: CertificateFiles, use: CertificateUse): DoctorCheck {
  const { name, certificate, key, ca } = files;
  const { machine = HERE } = use;
  let chain: X509Certificate[];
  try {
    chain = readCertificates(certificate, machine);
  } catch (error) {
    return unreadable(name, certificate, error);
  }
  const [leaf] = chain;
  if (leaf === undefined)
    return wrong(name, `${certificate} holds no certificate`, 'A PEM file begins with -----BEGIN CERTIFICATE-----');
  const judged = [
    judgeValidity(name, leaf, certificate, use.nowMs),
    judgeNames(name, leaf, certificate, use.hosts),
    ca === null ? null : judgeIssuer(name, leaf, chain, ca, machine),
    key === null ? null : judgeKey(name, leaf, key, use.uid, machine),
  ].filter((check) => check !== null);
  const worst = judged.find(({ ok }) => ok === false) ?? judged.find(({ fix }) => fix !== undefined);
  if (worst !== undefined) return worst;
  const unknown = judged.find(({ ok }) => ok === null);
  return unknown ?? good(name, `valid until ${expiryDate(leaf)}, for ${subjectNames(leaf).join(', ') || 'no host'}`);
}

function judgeValidity(name: string, leaf: X509Certificate, file: string, nowMs: number): DoctorCheck | null {
  const left = (Date.parse(leaf.validTo) - nowMs) / DAY_MS;
  const renew = `Renew ${file}, then restart the member unless it reloads certificates`;
  if (left <= 0) return wrong(name, `expired on ${expiryDate(leaf)}, so members and clients reject it`, renew);
  if (Date.parse(leaf.validFrom) > nowMs)
    return wrong(name, `not valid before ${leaf.validFrom}`, 'Check the clock of this host, and that of the issuer');
  return left < SOON_DAYS ? warning(name, `expires on ${expiryDate(leaf)}, in ${Math.floor(left)} days`, renew) : null;
}

function judgeNames(name: string, leaf: X509Certificate, file: string, hosts: readonly string[]): DoctorCheck | null {
  const missing = hosts.filter((host) => !isValidFor(leaf, host));
  return missing.length === 0
    ? null
    : wrong(
        name,
        `not valid for ${missing.join(', ')}, only for ${subjectNames(leaf).join(', ') || 'no host'}`,
        `Reissue ${file} with ${missing.join(', ')} as a subject alternative name`,
      );
}

/** Whether a client that connects to `host` accepts the certificate. */
function isValidFor(certificate: X509Certificate, host: string): boolean {
  return (net.isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

function judgeIssuer(
  name: string,
  leaf: X509Certificate,
  chain: X509Certificate[],
  ca: string,
  machine: PemSource,
): DoctorCheck | null {
  let authorities: X509Certificate[];
  try {
    authorities = readCertificates(ca, machine);
  } catch (error) {
    return unreadable(name, ca, error);
  }
  const issued = (certificate: X509Certificate, by: X509Certificate): boolean =>
    certificate.checkIssued(by) && certificate.verify(by.publicKey);
  // Follow the chain through the intermediate certificates until one was issued by a trusted authority.
  let at = leaf;
  for (let steps = 0; steps <= chain.length; steps += 1) {
    if (authorities.some((authority) => issued(at, authority))) return null;
    const next = chain.find((other) => other !== at && issued(at, other));
    if (next === undefined) break;
    at = next;
  }
  return wrong(name, `not issued by an authority in ${ca}`, 'Use the certificate and the authority of one cluster');
}

function judgeKey(
  name: string,
  leaf: X509Certificate,
  key: string,
  uid: number | null,
  machine: PemSource,
): DoctorCheck | null {
  let file: ReturnType<PemSource['read']>;
  try {
    file = machine.read(key);
  } catch (error) {
    return unreadable(name, key, error);
  }
  try {
    if (!leaf.checkPrivateKey(createPrivateKey(file.text)))
      return wrong(name, `${key} is the key of another certificate`, 'Use the two files that were issued together');
  } catch {
    return wrong(name, `${key} holds no private key that can be used`, 'It must be a PEM file without a passphrase');
  }
  const { mode } = file;
  if (uid !== null && uid !== 0 && file.uid !== uid && (mode & 0o044) === 0)
    return wrong(
      name,
      `${key} belongs to ${machine.ownerName(file.uid)}, and the server runs as ${machine.ownerName(uid)}`,
      shellFix(`chown ${machine.ownerName(uid)} ${shellQuote(key)}`),
    );
  return (mode & 0o004) === 0
    ? null
    : warning(name, `every user of this host can read ${key}`, shellFix(`chmod 600 ${shellQuote(key)}`));
}

function unreadable(name: string, file: string, error: unknown): DoctorCheck {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT') return wrong(name, `${file} does not exist`, 'Correct its path in the configuration');
  return code === 'EACCES'
    ? unread(name, `this user may not read ${file}`)
    : wrong(name, `${file} cannot be read`, 'It must be a PEM file');
}

function readCertificates(file: string, machine: PemSource): X509Certificate[] {
  return (machine.read(file).text.match(PEM_PART) ?? []).map((part) => new X509Certificate(part));
}

function readPem(file: string): ReturnType<PemSource['read']> {
  const stats = fs.statSync(file);
  // A device or a pipe has no size, and may never end.
  if (!stats.isFile() || stats.size > MAX_PEM_BYTES) throw new Error('not a certificate file');
  return { text: fs.readFileSync(file, 'utf8'), uid: stats.uid, mode: stats.mode };
}

function expiryDate({ validTo }: X509Certificate): string {
  return new Date(validTo).toISOString().slice(0, 10);
}

/** Returns the subject alternative names, including URIs, without prefixes such as `DNS:`. */
function subjectNames({ subjectAltName }: X509Certificate): string[] {
  return (subjectAltName ?? '')
    .split(', ')
    .map((text) => text.replace(/^(?:DNS|IP Address|URI):/, ''))
    .filter((text) => text !== '');
}
