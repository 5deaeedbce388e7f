// Asks STS for roles on behalf of the SDK's providers. Its errors can quote a token, so only codes are passed on.
import { getDefaultRoleAssumer, getDefaultRoleAssumerWithWebIdentity } from '@aws-sdk/nested-clients/sts';
import type { FromIniInit } from '@aws-sdk/credential-provider-ini';
import { Failure } from './failure.ts';
import type { Settings } from './settings.ts';
import { Transport } from './transport.ts';

const TRANSIENT_CODES = /^(?:Throttling|RequestLimitExceeded|IDPCommunicationError|ExpiredToken)/;
const REACH_HINT = 'Check that STS can be reached, and check AWS_ENDPOINT_URL_STS and AWS_CA_BUNDLE';

type Assumers = Required<Pick<FromIniInit, 'roleAssumer' | 'roleAssumerWithWebIdentity'>>;

export function createAssumers(settings: Settings, env: NodeJS.ProcessEnv): Assumers {
  const transport = new Transport(settings, env);
  const config = {
    region: settings.region,
    ...(settings.stsEndpoint && { endpoint: settings.stsEndpoint }),
    requestHandler: transport.forSdk,
    // The request to S3 is repeated as a whole.
    maxAttempts: 1,
    // The mode `auto` would ask the metadata service for the region.
    defaultsMode: 'standard' as const,
  };
  const fail = (roleArn: string) => (error: unknown) => Promise.reject(transport.explain(judge(roleArn, error)));
  return {
    roleAssumer: (keys, role) => getDefaultRoleAssumer(config)(keys, nameSession(role)).catch(fail(role.RoleArn)),
    roleAssumerWithWebIdentity: (role) =>
      getDefaultRoleAssumerWithWebIdentity(config)({
        ...nameSession(role),
        WebIdentityToken: role.WebIdentityToken.trim(),
      }).catch(fail(role.RoleArn)),
  };
}

/** Replaces the SDK's default, so that an audit log shows which program used the role. */
function nameSession<Role extends { RoleSessionName: string }>(role: Role): Role {
  return { ...role, RoleSessionName: role.RoleSessionName.replace(/^(?:aws-sdk-js-.*)?$/, 'raft-inspector') };
}

function judge(roleArn: string, error: unknown): Failure {
  const denial = `STS did not grant the role ${roleArn}`;
  if (error instanceof Failure) return new Failure(`${denial}: ${error.message}`, REACH_HINT, error.facts);
  const { name, $metadata } = error as Error & { $metadata?: { httpStatusCode?: number } };
  const status = $metadata?.httpStatusCode ?? 0;
  const problem = `${denial} (${name.slice(0, 64)}${status ? `, HTTP ${status}` : ''})`;
  const roleHint = 'Check the name and the trust policy of the role, and the credentials or the token that assume it';
  const answer = status === 0 ? {} : { status };
  if (status === 401 || status === 403) return new Failure(problem, roleHint, { ...answer, kind: 'refused' });
  if (status >= 400 && status < 500 && status !== 429 && !TRANSIENT_CODES.test(name))
    return new Failure(problem, roleHint, { ...answer, kind: 'usage' });
  const hint = name.startsWith('ExpiredToken') ? 'Renew the token or the credentials that assume the role' : REACH_HINT;
  return new Failure(problem, hint, { ...answer, isTransient: true });
}
