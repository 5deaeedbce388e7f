import { createPrivateKey, X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { UnreadableError } from '../../errors.ts';
import { readTextFile } from '../../system/text-file.ts';
import { certificateEndsMs, contextOf, type TlsMaterial } from '../adapters/grpc/credentials.ts';
import { identityOf } from '../adapters/grpc/identity.ts';
import { ConfigError } from './config-error.ts';
import type { NodeConfig } from './config.ts';
import type { Log } from './line-log.ts';

const MAX_PEM_BYTES = 1024 * 1024;
const DAY_MS = 86_400_000;
const SOON_MS = 30 * DAY_MS;
const POLL_MS = 1000;
/** Certificate and key are two files, and rarely change in the same instant. */
const SETTLE_MS = 500;
const SERVER_AND_CLIENT = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

type PemFiles = NonNullable<NodeConfig['tls']>;

/** The member's certificate, its key and the cluster's authority, kept up to date with their files. */
export class OwnCertificate {
  material: TlsMaterial;

  /** @throws {ConfigError} When a file cannot be read or the certificate names another member. */
  constructor(
    private readonly config: NodeConfig,
    private readonly files: PemFiles,
    private readonly log: Log,
  ) {
    this.material = readMaterial(config, files);
    this.warnOfEnd();
  }

  get endsMs(): number {
    return certificateEndsMs(this.material);
  }

  /** Calls `renew` whenever the files hold something new and usable. Returns how to stop. */
  watch(renew: (material: TlsMaterial) => void): () => void {
    const settled = setTimeout(() => this.reload(renew), SETTLE_MS).unref();
    const daily = setInterval(() => this.warnOfEnd(), DAY_MS).unref();
    const changed = (): void => void settled.refresh();
    // Polled by path, which follows the links that Kubernetes swaps.
    for (const file of Object.values(this.files)) fs.watchFile(file, { interval: POLL_MS, persistent: false }, changed);
    // What was refused for its dates may become valid without another change.
    const retry = setInterval(changed, 60 * POLL_MS).unref();
    return () => {
      for (const timer of [settled, daily, retry]) clearTimeout(timer);
      for (const file of Object.values(this.files)) fs.unwatchFile(file, changed);
    };
  }

  private reload(renew: (material: TlsMaterial) => void): void {
    try {
      const material = readMaterial(this.config, this.files);
      if (isDeepStrictEqual(material, this.material)) return;
      checkUsable(material);
      renew(material);
      this.material = material;
      this.log.write('info', 'certificate reloaded', { validTo: new Date(this.endsMs).toISOString() });
      this.warnOfEnd();
    } catch (error) {
      const reason = (error as Error).message;
      this.log.write('warn', 'the new certificate cannot be used; the old one stays in use', { reason });
    }
  }

  private warnOfEnd(): void {
    const { endsMs } = this;
    if (endsMs - Date.now() >= SOON_MS) return;
    this.log.write(
      'warn',
      endsMs < Date.now() ? 'the certificate has expired: peers will refuse it' : 'the certificate expires soon',
      { certificate: this.files.cert, validTo: new Date(endsMs).toISOString() },
    );
  }
}

/** A bad renewal would go unnoticed until the next connection, and then cut the member off. @throws {Error} */
function checkUsable(material: TlsMaterial): void {
  const own = new X509Certificate(material.certificate);
  if (!own.checkPrivateKey(createPrivateKey(material.key))) throw new Error('tls.key does not belong to tls.cert');
  // Typed as key usage, these are the extended ones; a certificate without any may be used for everything.
  const usages = own.keyUsage as readonly string[] | undefined;
  if (usages !== undefined && !SERVER_AND_CLIENT.every((usage) => usages.includes(usage)))
    throw new Error('it needs the extended key usages serverAuth and clientAuth');
  checkChain(certificatesIn(material.certificate), certificatesIn(material.ca));
  contextOf(material);
}

/** From the first certificate, each is valid now and issued by the next, up to an authority. @throws {Error} */
function checkChain(chain: readonly X509Certificate[], authorities: readonly X509Certificate[]): void {
  for (const [at, link] of chain.entries()) {
    if (!isValidNow(link)) throw new Error(`it is valid from ${link.validFrom} to ${link.validTo}`);
    const hasIssued = (issuer: X509Certificate | undefined): boolean =>
      issuer !== undefined && isValidNow(issuer) && link.checkIssued(issuer) && link.verify(issuer.publicKey);
    if (authorities.some(hasIssued)) return;
    if (!hasIssued(chain[at + 1])) break;
  }
  throw new Error('no authority in tls.ca has issued it');
}

function isValidNow({ validFrom, validTo }: X509Certificate): boolean {
  return Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);
}

function certificatesIn(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

function readMaterial(config: NodeConfig, tls: PemFiles): TlsMaterial {
  const material = {
    ca: read(config.file, 'ca', tls.ca),
    certificate: read(config.file, 'cert', tls.cert),
    key: read(config.file, 'key', tls.key),
  };
  const certificate = parse(config.file, tls.cert, material.certificate);
  const identity = identityOf(
    certificate.subjectAltName === undefined ? {} : { subjectaltname: certificate.subjectAltName },
  );
  const wanted = `member ${config.member.id} of cluster ${config.clusterId}`;
  const named = identity === null ? 'no member' : `${identity.kind} ${identity.name} of cluster ${identity.clusterId}`;
  if (named !== wanted)
    throw new ConfigError(
      config.file,
      'tls.cert',
      `${tls.cert} names ${named}, not ${wanted}`,
      `Issue one with this URI as subject alternative name: ` +
        `raft-inspector://${config.clusterId}/member/${config.member.id}`,
    );
  return material;
}

function read(file: string, name: 'ca' | 'cert' | 'key', pem: string): string {
  try {
    return readTextFile(pem, MAX_PEM_BYTES);
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    throw new ConfigError(file, `tls.${name}`, error.message, error.hint, {
      cause: error,
    });
  }
}

function parse(file: string, pem: string, text: string): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch (error) {
    throw new ConfigError(
      file,
      'tls.cert',
      `${pem} is not a certificate`,
      'Name a PEM file that begins with -----BEGIN CERTIFICATE-----',
      { cause: error },
    );
  }
}
