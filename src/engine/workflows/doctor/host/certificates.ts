import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { ConfiguredCertificate } from '../../../live/host-checks.ts';
import { CERTIFICATE_EXPIRED, KEY_UNREADABLE, KEY_WRONG } from '../../../model/causes.ts';
import { causedBy, type DoctorCheck, good, shellFix, unread, warning, wrong } from '../../../model/doctor-check.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { LOCAL_PEM_FILES, type PemSource } from '../../../sites/examine/pem-files.ts';
import { isValidForHost } from '../../../system/certificate-name.ts';
import { orElse } from '../../../system/or-else.ts';

export type CertificateFiles = Pick<ConfiguredCertificate, 'name' | 'certificate' | 'key' | 'ca'>;

export interface CertificateUse {
  /** The user that the server runs as, if that is known. */
  readonly uid: number | null;
  readonly nowMs: number;
  /** The machine that has the files; this one by default. */
  readonly machine?: PemSource;
}

const DAY_MS = 86_400_000;
const SOON_DAYS = 30;
const PEM_PART = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;

/**
 * Checks each certificate once. Of those that no setting names, only the ones that this user can see count.
 * @param inUse The results that also take into account what the running server has loaded.
 */
export function checkCertificates(
  all: readonly ConfiguredCertificate[],
  use: CertificateUse,
  inUse: ReadonlyMap<ConfiguredCertificate, DoctorCheck> = new Map(),
): DoctorCheck[] {
  const { machine = LOCAL_PEM_FILES } = use;
  const present = all.filter(
    ({ isOptional, certificate }) => isOptional !== true || orElse(() => machine.read(certificate), null) !== null,
  );
  const expiries = present.map(({ name, certificate }) => {
    const chain = readCertificates(name, certificate, machine);
    const [leaf] = Array.isArray(chain) ? chain : [];
    return leaf !== undefined && daysLeft(leaf, use.nowMs) <= 0 ? expiryDate(leaf) : null;
  });
  const whole = present.find(
    ({ wholeRenewal }, at) => wholeRenewal !== undefined && expiries[at] !== null,
  )?.wholeRenewal;
  const checks = present.flatMap((files, at) => {
    const { name, certificate, isNeighbour = false } = files;
    const expiry = expiries[at];
    const judge = (): DoctorCheck => inUse.get(files) ?? checkCertificate(files, use);
    if (expiry === null) return isNeighbour ? [] : judge();
    const check = isNeighbour ? warning(name, `${certificate} expired on ${expiry}`, '') : judge();
    return whole === undefined ? check : withWholeRenewal(check, whole);
  });
  return [...new Map(checks.map((check) => [`${check.name} ${check.detail}`, check])).values()];
}

function withWholeRenewal(
  { fixCommand: _own, ...check }: DoctorCheck,
  { advice, line }: NonNullable<ConfiguredCertificate['wholeRenewal']>,
): DoctorCheck {
  return { ...check, fix: advice, ...(line !== undefined && { fixCommand: shellFix(line), hasFurtherSteps: true }) };
}

/** Checks the validity period, names, issuer and key of a certificate, and returns the worst result. */
export function checkCertificate(files: ConfiguredCertificate, use: CertificateUse): DoctorCheck {
  const { name, certificate, key, ca, usedBy, trusts = [] } = files;
  const { machine = LOCAL_PEM_FILES, nowMs } = use;
  if (files.isAuthority === true) return judgeAuthorities(name, certificate, nowMs, machine) ?? good(name, certificate);
  const chain = readCertificates(name, certificate, machine);
  if (!Array.isArray(chain)) return chain;
  const [leaf] = chain;
  if (leaf === undefined) return withoutCertificate(name, certificate);
  const judged = [
    judgeValidity(files, leaf, nowMs),
    judgeNames(files, leaf),
    ca === null ? null : judgeIssuer(name, leaf, chain, ca, machine),
    ...[ca ?? [], trusts].flat().map((file) => judgeAuthorities(name, file, nowMs, machine)),
    key === null ? null : judgeKey(files, leaf, key, usedBy === undefined ? use.uid : null, machine),
  ].filter((check) => check !== null);
  const names = usedBy === undefined ? `, for ${showNames(leaf)}` : '';
  const result =
    judged.find(({ ok }) => ok === false) ??
    judged.find(({ fix }) => fix !== undefined) ??
    judged[0] ??
    good(name, `valid until ${expiryDate(leaf)}${names}`);
  const { cause: _cause, ...ofClient } = result;
  return usedBy === undefined ? result : { ...ofClient, detail: `${result.detail} (${usedBy} uses it)` };
}

function withoutCertificate(name: string, file: string): DoctorCheck {
  return wrong(name, `${file} holds no certificate`, 'A PEM file begins with -----BEGIN CERTIFICATE-----');
}

function daysLeft({ validTo }: X509Certificate, nowMs: number): number {
  return (Date.parse(validTo) - nowMs) / DAY_MS;
}

function judgeValidity(files: ConfiguredCertificate, leaf: X509Certificate, nowMs: number): DoctorCheck | null {
  const { name, certificate, renewal, usedBy = 'the member' } = files;
  const left = daysLeft(leaf, nowMs);
  const how = renewal === undefined ? '' : `: ${renewal}`;
  const load = files.shownAt?.reloads.includes('certificate')
    ? `reload ${usedBy} with SIGHUP`
    : `restart ${usedBy} unless it reloads certificates`;
  const renew = `Renew ${certificate}, then ${load}${how}`;
  if (left <= 0) {
    const expired = wrong(name, `expired on ${expiryDate(leaf)}, so members and clients reject it`, renew);
    return withRenewal(causedBy(CERTIFICATE_EXPIRED, expired), files);
  }
  if (Date.parse(leaf.validFrom) > nowMs)
    return wrong(name, `not valid before ${leaf.validFrom}`, 'Check the clock of this host, and that of the issuer');
  return left < SOON_DAYS ? warning(name, `expires on ${expiryDate(leaf)}, in ${Math.floor(left)} days`, renew) : null;
}

/** A renewal makes a new key too, beside the certificate. */
function withRenewal(check: DoctorCheck, { renewal, certificate, key }: ConfiguredCertificate): DoctorCheck {
  const isBeside = key === null || key === certificate.replace(/crt$/, 'key');
  if (renewal === undefined || !isBeside) return check;
  // If it is the certificate that was mixed up, this is the only copy of the right key.
  const keep =
    check.cause === KEY_WRONG ? `cp -p --backup=numbered ${shellQuote(`${key}`)} ${shellQuote(`${key}.old`)} && ` : '';
  return { ...check, fixCommand: shellFix(keep + renewal) };
}

/** A file may keep an old authority beside its successor, so the one that lasts longest counts. */
function judgeAuthorities(name: string, file: string, nowMs: number, machine: PemSource): DoctorCheck | null {
  const authorities = readCertificates(name, file, machine);
  if (!Array.isArray(authorities)) return authorities;
  const [last] = authorities.toSorted((a, b) => daysLeft(b, nowMs) - daysLeft(a, nowMs));
  if (last === undefined) return withoutCertificate(name, file);
  const left = daysLeft(last, nowMs);
  const fix = `Renew the authority, and put it into ${file} on every member and client`;
  if (left <= 0)
    return causedBy(CERTIFICATE_EXPIRED, wrong(name, `the authority in ${file} expired on ${expiryDate(last)}`, fix));
  return left < SOON_DAYS ? warning(name, `the authority in ${file} expires on ${expiryDate(last)}`, fix) : null;
}

function judgeNames(files: ConfiguredCertificate, leaf: X509Certificate): DoctorCheck | null {
  const [required = [], likely = []] = [files.names, files.likelyNames].map((names) =>
    names?.filter((wanted) => !isValidFor(leaf, wanted)),
  );
  const missing = [...required, ...likely].join(', ');
  if (missing === '') return null;
  return (required.length > 0 ? wrong : warning)(
    files.name,
    `not valid for ${missing}, only for ${showNames(leaf)}`,
    `Reissue ${files.certificate} with ${missing} as a subject alternative name`,
  );
}

/** Whether a client that expects this host or URI accepts the certificate. */
export function isValidFor(certificate: X509Certificate, wanted: string): boolean {
  return wanted.includes('://') ? subjectNames(certificate).includes(wanted) : isValidForHost(certificate, wanted);
}

export function showNames(certificate: X509Certificate): string {
  return subjectNames(certificate).join(', ') || 'no host';
}

function judgeIssuer(
  name: string,
  leaf: X509Certificate,
  chain: X509Certificate[],
  ca: string,
  machine: PemSource,
): DoctorCheck | null {
  const authorities = readCertificates(name, ca, machine);
  if (!Array.isArray(authorities)) return authorities;
  if (isIssuedBy(leaf, chain, authorities)) return null;
  return wrong(name, `not issued by an authority in ${ca}`, 'Use the certificate and the authority of one cluster');
}

/** Follows the chain through the intermediate certificates until one was issued by one of the authorities. */
export function isIssuedBy(
  leaf: X509Certificate,
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  const issued = (certificate: X509Certificate, by: X509Certificate): boolean =>
    certificate.checkIssued(by) && certificate.verify(by.publicKey);
  let at = leaf;
  for (let steps = 0; steps <= chain.length; steps += 1) {
    if (authorities.some((authority) => issued(at, authority))) return true;
    const next = chain.find((other) => other !== at && issued(at, other));
    if (next === undefined) break;
    at = next;
  }
  return false;
}

function judgeKey(
  files: ConfiguredCertificate,
  leaf: X509Certificate,
  key: string,
  uid: number | null,
  machine: PemSource,
): DoctorCheck | null {
  const { name } = files;
  const unfit = (detail: string) => withRenewal(causedBy(KEY_WRONG, wrong(name, detail, KEY_WRONG.repair)), files);
  let file: ReturnType<PemSource['read']>;
  try {
    file = machine.read(key);
  } catch (error) {
    return unreadable(name, key, error);
  }
  try {
    if (!leaf.checkPrivateKey(createPrivateKey(file.text))) return unfit(`${key} is the key of another certificate`);
  } catch {
    return unfit(`${key} holds no private key that can be used`);
  }
  const { mode } = file;
  if (uid !== null && uid !== 0 && file.uid !== uid && (mode & 0o044) === 0)
    return causedBy(
      KEY_UNREADABLE,
      wrong(
        name,
        `${key} belongs to ${machine.ownerName(file.uid)}, and the server runs as ${machine.ownerName(uid)}`,
        shellFix(`chown ${machine.ownerName(uid)} ${shellQuote(key)}`),
      ),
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

/** Returns the certificates in a file, or the check that says why it cannot be read. */
function readCertificates(name: string, file: string, machine: PemSource): X509Certificate[] | DoctorCheck {
  try {
    return (machine.read(file).text.match(PEM_PART) ?? []).map((part) => new X509Certificate(part));
  } catch (error) {
    return unreadable(name, file, error);
  }
}

/** Empty if any of them cannot be read. */
export function parseCertificates(text: string): X509Certificate[] {
  return orElse(() => (text.match(PEM_PART) ?? []).map((part) => new X509Certificate(part)), []);
}

export function expiryDate({ validTo }: X509Certificate): string {
  return new Date(validTo).toISOString().slice(0, 10);
}

/** Returns the subject alternative names, including URIs, without prefixes such as `DNS:`. */
function subjectNames({ subjectAltName }: X509Certificate): string[] {
  return (subjectAltName ?? '')
    .split(', ')
    .map((text) => text.replace(/^(?:DNS|IP Address|URI):/, ''))
    .filter((text) => text !== '');
}
