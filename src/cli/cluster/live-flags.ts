import { Flags } from '@oclif/core';
import { UsageError } from '../../engine/errors.ts';
import type { ClusterKind } from '../../engine/live/cluster.ts';
import type { Connection } from '../../engine/live/connection.ts';
import { CLUSTER_KINDS, productNamed, PRODUCTS } from '../../engine/products/index.ts';
import type { Profile } from '../../engine/workflows/profiles/profile.ts';
import type { OperatorCredentials } from '../../engine/sites/servers/access.ts';
import { engineFlag, flagsIn, profileFlag, splitCommas, type Values } from '../flags/common.ts';
import { noteProfileInUse } from '../sudo/source.ts';
import { readPem } from '../../engine/system/pem-file.ts';
import {
  authorityOf,
  checkEndpoint,
  type ClientEnvironment,
  clientEnvironment,
  readAuthority,
  readToken,
  renewableToken,
  withTls,
} from './client-environment.ts';

const onHosts = flagsIn('HOSTS');
const service = flagsIn('SERVICE');

export const kubernetesFlags = {
  statefulset: onHosts.text('<[ns/]name>', 'Kubernetes StatefulSet, reached with kubectl'),
  context: onHosts.text('<name>', 'Context of kubectl (default: the current one)'),
  kubeconfig: onHosts.text('<file>', 'Configuration of kubectl (default: $KUBECONFIG, else ~/.kube/config)'),
  'helper-image': onHosts.text('<image>', 'BusyBox image that is used to read volumes (default: busybox:1.37)'),
};

/** Every command that takes hosts takes all these flags, so that they can be repeated from one command to the next. */
export const hostFlags = {
  host: onHosts.texts('<[user@]name>', 'Hosts of the cluster, reached with ssh and sudo'),
  container: onHosts.texts('<name>', 'Docker or Podman containers on this machine; with --host, the one on each host'),
  ...kubernetesFlags,
  from: onHosts.text(
    '<file>',
    'Static pod manifest, systemd unit, environment file or configuration of the server; a path on each host or in each container, if those are named',
  ),
  'service-stop': service.text('<command>', 'Command that stops a server, run on its host as root (default: detected)'),
  'service-start': service.text('<command>', 'Command that starts it again (default: detected)'),
};

const { certificates, text, texts } = flagsIn('CLUSTER');

/** The flags of every command that connects to a running cluster. */
export const liveFlags = {
  endpoint: texts('<host:port>', 'API addresses or URLs of the servers'),
  profile: profileFlag,
  lab: engineFlag('<dir>', 'Use the practice cluster in this directory', 'It needs no endpoints or certificates'),
  'cluster-kind': Flags.string({
    helpGroup: 'CLUSTER',
    aliases: ['product'],
    options: CLUSTER_KINDS,
    summary: 'Product that the cluster runs (default: detected)',
  }),
  region: text('<name>', 'Region of a Nomad cluster (default: $NOMAD_REGION, else the region of the endpoint)'),
  ...certificates,
  'tls-server-name': text('<name>', "Name in the servers' certificates, if it is not the host of the endpoint"),
  'token-file': text('<file>', "Token file (default: the token that the product's own client would use)"),
  ...hostFlags,
};

export type LiveFlagValues = Values<typeof liveFlags>;

/** Whether flags or a profile name hosts, in any of the ways to do so. */
export function namesHosts(given: Pick<LiveFlagValues, 'host' | 'container' | 'statefulset'> | null): boolean {
  return (given?.host ?? given?.container ?? given?.statefulset) !== undefined;
}

/** The name of the profile that the flags or the environment name. A practice cluster has none. */
export function profileName(flags: LiveFlagValues, env: NodeJS.ProcessEnv): string | null {
  return (flags.lab === undefined && (flags.profile ?? env['RAFT_INSPECTOR_PROFILE'])) || null;
}

export async function profileOf(flags: LiveFlagValues, env: NodeJS.ProcessEnv): Promise<Profile | null> {
  const name = profileName(flags, env);
  if (name === null) return null;
  noteProfileInUse(name);
  return (await import('../../engine/workflows/profiles/profile.ts')).readProfile(name, env);
}

const CLIENT_KEYS = [
  'cluster-kind',
  'endpoint',
  'region',
  'cacert',
  'cert',
  'key',
  'tls-server-name',
  'token-file',
] as const;

/** Flags come before the profile. The environment supplies only what both leave open. */
export function withProfile(flags: LiveFlagValues, profile: Profile | null): LiveFlagValues {
  return { ...flags, ...Object.fromEntries(CLIENT_KEYS.map((key) => [key, flags[key] ?? profile?.[key]])) };
}

/** The part of a connection that reads the token again for every call, if the product allows that. */
export function renewing(
  kind: ClusterKind,
  completed: LiveFlagValues,
  env: NodeJS.ProcessEnv,
): Pick<Connection, 'currentToken'> {
  const currentToken = renewableToken(completed['token-file'], env);
  return productNamed(kind).client.token === 'renewable' ? { currentToken } : {};
}

/** What the operator gives for servers whose endpoints, and perhaps certificates, come from their settings. */
export function operatorCredentials(
  flags: LiveFlagValues,
  profile: Profile | null,
  env: NodeJS.ProcessEnv,
): OperatorCredentials {
  return ({ name }) => {
    const completed = withProfile({ ...flags, 'cluster-kind': name }, profile);
    if (completed.region !== undefined) checkHasRegions(name);
    const own = env['RAFT_INSPECTOR_ENDPOINTS'] || clientEnvironment(name, env).endpoints;
    const endpoints = [...new Set(splitCommas(completed.endpoint ?? [own ?? '']))];
    for (const endpoint of splitCommas(flags.endpoint ?? [])) checkEndpoint(endpoint, name);
    // Certificates that are missing may come from a host, so they are not required here.
    const connection = buildConnection(name, endpoints, { ...completed, 'cluster-kind': undefined }, env);
    return { ...connection, traceparent: env['TRACEPARENT'], ...renewing(name, completed, env) };
  };
}

export function checkHasRegions(kind: ClusterKind): void {
  const products = PRODUCTS.filter(({ client }) => client.variables.region !== undefined);
  if (products.some(({ name }) => name === kind)) return;
  const titles = products.map(({ title }) => title).join(' and ');
  throw new UsageError(`--region is for ${titles}, and this is a cluster of ${kind}`, 'Leave it out');
}

/** @param purpose Detection needs no token, which may come from a pipe that can be read only once. */
export function buildConnection(
  kind: ClusterKind,
  named: readonly string[],
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv,
  purpose: 'use' | 'detect' = 'use',
): Connection {
  const { needsMutualTls, token } = productNamed(kind).client;
  const client = clientEnvironment(kind, env);
  // Without --cluster-kind, the kind may only be a guess.
  const tls = readCertificates(flags, client, needsMutualTls && flags['cluster-kind'] !== undefined);
  const endpoints = client.wantsTls ? named.map(withTls) : named;
  return {
    endpoints,
    clusterId: null,
    tls,
    requiresTls: endpoints.every((endpoint) => (endpoint.includes('://') ? /^https:/i.test(endpoint) : tls !== null)),
    isNamed: true,
    scope: { ...client.scope, region: flags.region ?? client.scope.region ?? null },
    user: client.user,
    token: token === 'fixed' && purpose === 'use' ? readToken(flags['token-file'], client) : null,
    serverName: checkServerName(flags['tls-server-name']) ?? client.serverName,
  };
}

export function checkServerName(name: string | undefined): string | undefined {
  if (name === undefined || /^(?:[\w.-]{1,253}|[\da-f]*:[\da-f]*:[\da-f:.]*)$/i.test(name)) return name;
  throw new UsageError(
    `--tls-server-name "${name}" is not a host name`,
    'Write the name alone, without scheme or port',
  );
}

function readCertificates(flags: LiveFlagValues, fallback: ClientEnvironment, needsAll: boolean): Connection['tls'] {
  const names = ['cacert', 'cert', 'key'] as const;
  const files = names.map((name) => flags[name] ?? fallback[name]);
  const missing = names.filter((name, at) => files[at] === null && (name !== 'cacert' || fallback.caText === null));
  if (missing.length === names.length) return null;
  if (needsAll ? missing.length > 0 : missing.includes('cert') !== missing.includes('key'))
    throw new UsageError(
      `certificates are incomplete without ${missing.map((name) => `--${name}`).join(' and ')}`,
      'Give all three: --cacert, --cert, --key',
    );
  const ca = flags.cacert === undefined ? authorityOf(fallback) : readAuthority(flags.cacert);
  const [certificate = null, key = null] = files.slice(1).map((file) => (file === null ? null : readPem(file)));
  return { ca, certificate, key };
}
