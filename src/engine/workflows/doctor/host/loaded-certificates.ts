// Compares the certificates that a running server uses with those in its files.
import type { X509Certificate } from 'node:crypto';
import { isWildcard } from '../../../live/client-listener.ts';
import { type Handshake, shakeHands } from '../../../live/handshake.ts';
import type { ConfiguredCertificate } from '../../../live/host-checks.ts';
import { CERTIFICATE_NOT_LOADED } from '../../../model/causes.ts';
import { shellCommand } from '../../../model/command.ts';
import { type DoctorCheck, warning, wrong } from '../../../model/doctor-check.ts';
import type { PemSource } from '../../../sites/examine/pem-files.ts';
import { orElse } from '../../../system/or-else.ts';
import { joinAddress, type Route, splitAddress } from '../../../system/route.ts';
import { expiryDate, isIssuedBy, isValidFor, parseCertificates } from './certificates.ts';

export interface RunningServer {
  /** Null in a container. */
  readonly pid: number | null;
  /** Whether this tool has refused the certificate that it presents to clients. */
  readonly isUntrusted: boolean;
}

export interface LoadFacts extends RunningServer {
  readonly files: ConfiguredCertificate;
  /** The result for the files alone. */
  readonly check: DoctorCheck;
  readonly chain: readonly X509Certificate[];
  readonly authorities: readonly X509Certificate[];
  readonly handshake: Handshake | null;
  readonly nowMs: number;
}

const HANDSHAKE_MS = 5000;
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

const RESTART =
  'Restart the servers one at a time and the leader last, because a reload does not read that file. ' +
  'Go on only when the last one serves again, and have the unseal keys at hand if it has any';

/** Returns the check of the files, or the one that takes its place if the server uses something else. */
export async function checkLoaded(
  files: ConfiguredCertificate,
  check: DoctorCheck,
  server: RunningServer,
  { source, route }: { readonly source: PemSource; readonly route: Route | undefined },
): Promise<DoctorCheck> {
  const { shownAt, certificate, key, ca, trusts = [] } = files;
  const read = (file: string): string => orElse(() => source.read(file).text, '');
  const chain = parseCertificates(read(certificate));
  if (shownAt === undefined || chain.length === 0) return check;
  const { host, port } = splitAddress(shownAt.address);
  const handshake = await shakeHands(isWildcard(host) ? joinAddress('127.0.0.1', port) : shownAt.address, {
    timeoutMs: HANDSHAKE_MS,
    route,
    firstByte: shownAt.firstByte,
    offer: key === null ? undefined : { cert: read(certificate), key: read(key) },
  });
  const authorities = [ca ?? [], trusts].flat().flatMap((file) => parseCertificates(read(file)));
  return judgeLoaded({ ...server, files, check, chain, authorities, handshake, nowMs: Date.now() });
}

export function judgeLoaded(facts: LoadFacts): DoctorCheck {
  const { files, check, chain, handshake } = facts;
  const [own] = chain;
  if (own === undefined) return check;
  if (handshake === null)
    return check.ok === true ? { ...check, detail: `${check.detail}; what the server presents was not seen` } : check;
  const shown = handshake.certificate;
  const isSame = shown.raw.equals(own.raw);
  if (check.ok === false) return isSame ? check : withLastGood(facts, shown);
  // Only a file that was found to be in order may be loaded.
  if (check.isUnknown === true) return check;
  const lacksAuthority = handshake.isOfferRefused && mustBeAccepted(facts, own);
  if (isSame && !lacksAuthority) return check;
  const flaw = isSame ? null : describeFlaw(facts, shown);
  const renewed = `${files.certificate} is valid until ${expiryDate(own)}, but the server still presents another certificate`;
  const detail = [
    ...(isSame ? [] : [`${renewed}, which ${flaw ?? `expires on ${expiryDate(shown)}`}`]),
    ...(lacksAuthority ? [`the server refuses a certificate of the authority in ${authorityFile(files)}`] : []),
  ].join('; ');
  const judge = flaw !== null || lacksAuthority ? wrong : warning;
  const needed = lacksAuthority ? 'authority' : 'certificate';
  const judged = { ...judge(files.name, detail, RESTART), isUnloaded: true as const };
  const found = judged.ok === false ? { ...judged, cause: CERTIFICATE_NOT_LOADED } : judged;
  return files.shownAt?.reloads.includes(needed) === true ? { ...found, ...reloadFix(facts) } : found;
}

function authorityFile({ ca, trusts = [] }: ConfiguredCertificate): string {
  return ca ?? trusts.join(', ');
}

function reloadFix({ pid }: RunningServer): Pick<DoctorCheck, 'fix' | 'fixCommand'> {
  if (pid === null) return { fix: 'Send SIGHUP to the server in its container, which reloads it without a restart' };
  const fixCommand = shellCommand('kill', '-HUP', pid);
  return { fix: fixCommand.line, fixCommand };
}

/** A server that works on what it has loaded would fail on the broken file. */
function withLastGood(facts: LoadFacts, shown: X509Certificate): DoctorCheck {
  const { check } = facts;
  if (describeFlaw(facts, shown) !== null) return check;
  const kept = `the server still presents another certificate, which is valid until ${expiryDate(shown)}`;
  return { ...check, detail: `${check.detail}; ${kept}, so do not reload or restart it before this is corrected` };
}

/** Whether a server that has loaded its authorities has no reason to refuse its own certificate from a client. */
function mustBeAccepted({ chain, authorities, nowMs }: LoadFacts, own: X509Certificate): boolean {
  const isForClients = (each: X509Certificate): boolean =>
    (each.keyUsage as string[] | undefined)?.includes(CLIENT_AUTH) ?? true;
  const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
    Date.parse(validFrom) <= nowMs && nowMs < Date.parse(validTo);
  const usable = authorities.filter((each) => isCurrent(each) && isForClients(each));
  return chain.every((each) => isCurrent(each) && isForClients(each)) && isIssuedBy(own, chain, usable);
}

/** Completes "which …". Null if clients and members have no reason to refuse it. */
function describeFlaw({ files, chain, authorities, isUntrusted, nowMs }: LoadFacts, shown: X509Certificate) {
  if (Date.parse(shown.validTo) <= nowMs) return `expired on ${expiryDate(shown)}`;
  const missing = files.names?.filter((name) => !isValidFor(shown, name)) ?? [];
  if (missing.length > 0) return `is not valid for ${missing.join(', ')}`;
  // The intermediate authority of the old certificate may be in no file any more, so only a refusal shows a flaw.
  if (!isUntrusted) return null;
  return isIssuedBy(shown, chain, authorities) ? 'clients do not accept' : 'comes from another authority';
}
