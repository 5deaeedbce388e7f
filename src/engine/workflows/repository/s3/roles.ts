// This file holds the calls of AWS's own packages, and is loaded only when a role is used. Their errors can quote a
// token or an answer, so only codes and statuses are passed on.
import { fromWebToken } from '@aws-sdk/credential-provider-web-identity';
import { getDefaultRoleAssumer } from '@aws-sdk/nested-clients/sts';
import { fromInstanceMetadata } from '@smithy/credential-provider-imds';
import { UsageError } from '../../../errors.ts';
import { createProxyAgent, NoTunnelError } from '../../../system/proxy-agent.ts';
import { checkCredentials, type Credentials } from './credential-format.ts';
import { Failure } from './failure.ts';
import type { Profile } from './profiles.ts';
import { judgeNoTunnel, nameProxy } from './proxy.ts';
import type { Settings } from './settings.ts';

const SESSION_NAME = 'raft-inspector';
/** A machine outside EC2 waits twice this long before it reports that it has no credentials. */
const METADATA_TIMEOUT_MS = 1000;
const TRANSIENT_CODES = /^(?:Throttling|RequestLimitExceeded|IDPCommunicationError|ExpiredToken)/;
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

// The packages warn that their later versions need a newer Node, which does not concern the bundled ones.
process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';

export function assumeRole(settings: Settings, keys: Credentials, profile: Profile): Promise<Credentials> {
  const { role_arn: roleArn = '', external_id: externalId, duration_seconds: duration } = profile;
  if (duration && !/^\d+$/.test(duration))
    throw new UsageError('duration_seconds in the AWS profile does not have a valid value', 'Write a whole number');
  return askSts(settings, roleArn, () =>
    getDefaultRoleAssumer(configureSts(settings))(keys, {
      RoleArn: roleArn,
      RoleSessionName: profile['role_session_name'] || SESSION_NAME,
      ...(externalId && { ExternalId: externalId }),
      ...(duration && { DurationSeconds: Number(duration) }),
    }),
  );
}

export function assumeRoleWithToken(
  settings: Settings,
  token: string,
  roleArn: string,
  session?: string,
): Promise<Credentials> {
  const role = { roleArn, roleSessionName: session || SESSION_NAME, webIdentityToken: token };
  return askSts(settings, roleArn, () => fromWebToken({ ...role, clientConfig: configureSts(settings) })());
}

/** Returns null if there is no metadata service, or the instance has no role. */
export async function readInstanceRole(): Promise<Credentials | null> {
  const source = 'the instance metadata service';
  const found = await fromInstanceMetadata({ timeout: METADATA_TIMEOUT_MS, logger: SILENT })().catch(
    (error: unknown) => {
      const { statusCode = 0 } = error as { statusCode?: number };
      if (statusCode < 500 && statusCode !== 429) return null;
      throw new Failure(`${source} answered with HTTP ${statusCode}`, 'Try again later', { isTransient: true });
    },
  );
  return found && checkRole(source, found);
}

function configureSts({ region, stsEndpoint, ca, silenceMs, proxies }: Settings) {
  const tunnels = proxies.sts && { proxy: proxies.sts, timeoutMs: silenceMs, ca };
  const configureAgent = (scheme: 'http' | 'https') => {
    const options = { keepAlive: false, rejectUnauthorized: true, ...(ca && { ca }) };
    return tunnels ? createProxyAgent(tunnels, scheme, options) : options;
  };
  return {
    region,
    ...(stsEndpoint && { endpoint: stsEndpoint }),
    // The request to S3 is repeated as a whole.
    maxAttempts: 1,
    // The mode `auto` would ask the metadata service for the region.
    defaultsMode: 'standard' as const,
    requestHandler: {
      connectionTimeout: silenceMs,
      socketTimeout: silenceMs,
      httpAgent: configureAgent('http'),
      httpsAgent: configureAgent('https'),
    },
  };
}

async function askSts(settings: Settings, roleArn: string, ask: () => Promise<Credentials>): Promise<Credentials> {
  const granted = await ask().catch((error: unknown) => {
    throw nameProxy(judgeStsError(roleArn, error), settings.proxies.sts);
  });
  return checkRole('STS', granted);
}

function checkRole(
  source: string,
  { accessKeyId, secretAccessKey, sessionToken, expiration }: Credentials,
): Credentials {
  return { ...checkCredentials(source, accessKeyId, secretAccessKey, sessionToken), ...(expiration && { expiration }) };
}

function judgeStsError(roleArn: string, error: unknown): Failure {
  if (error instanceof NoTunnelError) return judgeNoTunnel(error);
  const { name, code, $metadata } = error as NodeJS.ErrnoException & { $metadata?: { httpStatusCode?: number } };
  const status = $metadata?.httpStatusCode ?? 0;
  const cause = (code ?? name).slice(0, 64);
  const problem = `STS did not grant the role ${roleArn} (${cause}${status ? `, HTTP ${status}` : ''})`;
  const roleHint = 'Check the name and the trust policy of the role, and the credentials or the token that assume it';
  const answer = status === 0 ? {} : { status };
  if (status === 401 || status === 403) return new Failure(problem, roleHint, { ...answer, kind: 'refused' });
  if (status >= 400 && status < 500 && status !== 429 && !TRANSIENT_CODES.test(name))
    return new Failure(problem, roleHint, { ...answer, kind: 'usage' });
  // The package also calls a connection that was cut a timeout.
  const isSilent = name === 'TimeoutError' && code !== 'ECONNRESET' && code !== 'EPIPE';
  const hint = name.startsWith('ExpiredToken')
    ? 'Renew the token or the credentials that assume the role'
    : 'Check that STS can be reached, and check AWS_ENDPOINT_URL_STS and AWS_CA_BUNDLE';
  return new Failure(problem, hint, { ...answer, isTransient: true, isSilent });
}
