import fs from 'node:fs';
import { z } from 'zod';
import {
  type AskedProgram,
  ChildServer,
  findProgram,
  type FoundProgram,
  type Guard,
  type Launch,
  type StartedServer,
  withoutVariables,
} from '../../live/servers/child-server.ts';
import type { DrillMember } from '../../live/servers/driver.ts';
import { HttpClient } from '../../system/http.ts';
import { parseAs } from './live/api.ts';

const READY_MS = 60_000;
const STATUS_MS = 2000;

export interface FoundVault extends FoundProgram {
  readonly title: 'Vault' | 'OpenBao';
}

/** `name` is the node id. The peer port is the cluster port, and the gossip port is not used. */
export interface VaultOptions extends Pick<FoundProgram, 'binary'>, DrillMember {
  /** Where the configuration is written. Defaults to a file beside the data directory. */
  readonly configFile?: string | undefined;
  /** Additional lines of the `storage "raft"` block. */
  readonly storageSettings?: readonly string[] | undefined;
  readonly readyMs?: number | undefined;
  readonly launch?: Launch | undefined;
  readonly guard?: Guard | null | undefined;
}

const SEAL_STATUS = z
  .object({
    type: z.string(),
    initialized: z.boolean(),
    sealed: z.boolean(),
    t: z.number(),
    n: z.number(),
    progress: z.number(),
  })
  .transform(({ t, n, ...rest }) => ({ ...rest, threshold: t, shares: n }));

export type SealStatus = z.output<typeof SEAL_STATUS>;

/**
 * Looks for `binary`, then for `VAULT_BINARY` or `BAO_BINARY`, then for `vault` or `bao` on PATH.
 * @param preferred The one that is taken if both are there.
 */
export async function findVault(
  binary?: string | AskedProgram,
  env = process.env,
  preferred: 'vault' | 'bao' = 'vault',
): Promise<FoundVault | null> {
  const programs = [preferred, preferred === 'vault' ? 'bao' : 'vault'];
  const named = binary ?? programs.map((name) => env[`${name.toUpperCase()}_BINARY`]).find(Boolean);
  for (const program of named === undefined ? programs : [named]) {
    const found = await findProgram(program, ['version'], /((?:Vault|OpenBao) v?\d+\.\d+\.\d+[\w.+-]*)/, env);
    if (found === null) continue;
    const [title, version = ''] = found.version.split(/ v?/);
    return { binary: found.binary, version, title: title === 'OpenBao' ? title : 'Vault' };
  }
  return null;
}

/**
 * Starts a Vault or OpenBao server on loopback. It returns when the server answers, which is then sealed
 * or not yet initialised.
 * @throws {UnreachableError} When it does not start. The message includes the end of its log.
 */
export async function startVault(options: VaultOptions): Promise<StartedServer> {
  const { dataDir, ports, configFile = `${dataDir}.hcl`, guard = null, launch = ChildServer.launch } = options;
  const url = `http://127.0.0.1:${ports.client}`;
  const lines = [
    'storage "raft" {',
    `path = ${JSON.stringify(dataDir)}`,
    `node_id = ${JSON.stringify(options.name)}`,
    ...(options.storageSettings ?? []),
    '}',
    'listener "tcp" {',
    `address = "127.0.0.1:${guard?.ports[0] ?? ports.client}"`,
    `cluster_address = "127.0.0.1:${ports.peer}"`,
    ...(guard === null ? ['tls_disable = true'] : guardSettings(guard)),
    '}',
    `api_addr = "${url}"`,
    `cluster_addr = "https://127.0.0.1:${ports.peer}"`,
    'disable_mlock = true',
    'log_level = "warn"',
  ];
  fs.mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  fs.writeFileSync(configFile, `${lines.join('\n')}\n`, { mode: 0o600 });
  const child = await launch('vault', options.binary, ['server', `-config=${configFile}`], {
    // These variables could select the real seal or the real data. An Enterprise server needs its licence.
    env: withoutVariables(/^(?:VAULT|BAO)_(?!LICENSE)/),
    ports: [ports.client],
  });
  await child.ready(async () => (await readSealStatus(url)) !== null, options.readyMs ?? READY_MS);
  return Object.assign(child, { endpoints: [url] });
}

/** The port for other servers always demands a certificate of the cluster's own. */
function guardSettings({ files }: Guard): string[] {
  const paths = { tls_client_ca_file: files.ca, tls_cert_file: files.certificate, tls_key_file: files.key };
  const named = Object.entries(paths).map(([name, file]) => `${name} = ${JSON.stringify(file)}`);
  return ['tls_require_and_verify_client_cert = true', ...named];
}

/** Needs no token. Returns null if the server does not answer. */
export async function readSealStatus(url: string, timeoutMs = STATUS_MS): Promise<SealStatus | null> {
  return parseAs(SEAL_STATUS, await new HttpClient().ask(`${url}/v1/sys/seal-status`, { timeoutMs }).catch(() => null));
}
