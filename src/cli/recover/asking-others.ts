import path from 'node:path';
import { InspectorError } from '../../engine/errors.ts';
import { askOthersWith } from '../../engine/sites/endpoints/ask-others.ts';
import type { ClusterKind } from '../../engine/live/cluster.ts';
import type { PemTexts } from '../../engine/live/connection.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { withoutCredentials } from '../../engine/model/secrets.ts';
import { type ApplyWorld, REAL_WORLD } from '../../engine/operations/install/world.ts';
import { findProduct } from '../../engine/products/index.ts';
import { unlessThrown } from '../../engine/system/or-else.ts';
import { readPem } from '../../engine/system/pem-file.ts';
import {
  authorityOf,
  checkEndpoint,
  clientEnvironment,
  readAuthority,
  readToken,
  withPlainScheme,
  withTls,
} from '../cluster/client-environment.ts';
import { checkServerName } from '../cluster/live-flags.ts';
import { flagsIn, splitCommas, type Values } from '../flags/common.ts';

const { certificates, text, texts } = flagsIn('CONNECTION TO THE OTHER MEMBERS');

/** What identifies the other members when they are asked whether they are running. */
export const othersFlags = {
  endpoint: texts('<host:port>', 'Consul, Nomad, Vault: HTTP API of a server that may still be running'),
  ...certificates,
  'tls-server-name': text('<name>', "Name in the servers' certificates, if it is not the host of the endpoint"),
  'token-file': text('<file>', 'Consul, Nomad, Vault: file with the token for that API'),
};

interface Asking {
  /** Where the data is, if not where the plan says. */
  dataDir?: string | undefined;
  given: Values<typeof othersFlags>;
}

/**
 * The real world for an apply, in which the other members of the cluster are asked before anything is changed. Flags
 * count first, then the plan, then the variables of the product's own client.
 */
export async function askingWorld(plan: RecoveryPlan, { dataDir, given }: Asking): Promise<ApplyWorld> {
  const kind = findProduct(plan)?.name;
  const client = kind === undefined ? null : clientEnvironment(kind, process.env);
  const known = (await labFiles(dataDir ?? plan.dataDir)) ?? plan.connection;
  const tls = readTls(given, known, client);
  const endpoints = listEndpoints(given, plan, kind, client);
  const hasTls = Object.values(tls).some((found) => found !== null);
  const mayBePlain = hasTls && (given.cacert ?? given.cert ?? known?.cacert) == null;
  const tokenFile = given['token-file'];
  return {
    ...REAL_WORLD,
    askOthers: askOthersWith({
      tls: hasTls ? tls : null,
      endpoints: await withSchemes(endpoints, kind, client, mayBePlain),
      user: client?.user ?? null,
      token:
        tokenFile === undefined ? optional(() => readToken(undefined, client), client) : readToken(tokenFile, null),
      serverName: checkServerName(given['tls-server-name']) ?? client?.serverName ?? null,
    }),
  };
}

type Client = ReturnType<typeof clientEnvironment> | null;

/** @throws {UsageError} If an endpoint that was typed is not valid. */
function listEndpoints(
  given: Asking['given'],
  plan: RecoveryPlan,
  kind: ClusterKind | undefined,
  client: Client,
): string[] {
  const typed = splitCommas(given.endpoint ?? []);
  for (const endpoint of typed) checkEndpoint(endpoint, kind);
  const others = [...(plan.connection?.endpoints ?? []), ...splitCommas([client?.endpoints ?? ''])];
  return [...new Set([...typed, ...others.map(withoutCredentials)])];
}

function readTls(
  given: Values<typeof othersFlags>,
  known: Partial<Record<'cacert' | 'cert' | 'key', string | null>> | null | undefined,
  client: Client,
): PemTexts {
  const pem = (name: 'cert' | 'key'): string | null =>
    given[name] === undefined
      ? (optional(readPem, known?.[name]) ?? optional(readPem, client?.[name]))
      : readPem(given[name]);
  const ca =
    given.cacert === undefined
      ? (optional(readAuthority, known?.cacert) ?? optional(authorityOf, client))
      : readAuthority(given.cacert);
  return { ca, certificate: pem('cert'), key: pem('key') };
}

/** @param mayBePlain Whether certificates were only found, so that the servers may not use TLS at all. */
async function withSchemes(
  endpoints: string[],
  kind: ClusterKind | undefined,
  client: Client,
  mayBePlain: boolean,
): Promise<readonly string[]> {
  if (client?.wantsTls === true) return endpoints.map(withTls);
  return mayBePlain && kind !== undefined ? withPlainScheme(kind, endpoints) : endpoints;
}

/** A practice cluster keeps the certificates of its clients beside its members. */
async function labFiles(dataDir: string | null): Promise<Record<'cacert' | 'cert' | 'key', string> | null> {
  if (dataDir === null) return null;
  const { isLab, LAB_CA, LAB_CLIENT, labPaths } = await import('../../engine/workflows/lab/lab-file.ts');
  const lab = path.dirname(path.resolve(dataDir));
  if (!isLab(lab)) return null;
  return {
    cacert: labPaths.certificate(lab, LAB_CA),
    cert: labPaths.certificate(lab, LAB_CLIENT),
    key: labPaths.key(lab, LAB_CLIENT),
  };
}

/**
 * Reads a credential that was not typed. It may be missing, because a plan can be made on another machine. A member
 * that asks for it then stays unidentified, which refuses the change if a majority does.
 */
function optional<Source>(read: (source: Source) => string | null, source: Source | null | undefined): string | null {
  return unlessThrown(InspectorError, () => (source == null ? null : read(source)), null);
}
