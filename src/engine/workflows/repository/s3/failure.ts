import { describeFailure } from '../../../system/http.ts';
import type { Settings } from './settings.ts';

export interface FailureFacts {
  /** Selects the error that the caller of the store gets, which is an `UnreachableError` by default. */
  readonly kind?: 'refused' | 'usage';
  /** Whether another attempt may succeed. */
  readonly isTransient?: boolean;
  /** Whether the attempt ended in a timeout. */
  readonly isSilent?: boolean;
  /** The status and the error code of S3's answer. */
  readonly status?: number;
  readonly code?: string;
  /** The region of the bucket, if the server has named another one than the request did. */
  readonly region?: string;
}

/** One attempt has failed. `S3Store` turns the last failure of a call into an error of the tool. */
export class Failure extends Error {
  constructor(
    problem: string,
    readonly hint: string,
    readonly facts: FailureFacts = {},
  ) {
    super(problem);
  }
}

export const NETWORK_HINT = 'Check the network and any proxy on the way to the server, or raise AWS_MAX_ATTEMPTS';
const ENDPOINT_HINT = 'Check that AWS_ENDPOINT_URL names an S3 server, and that the server is running';
const ROOM_HINT = 'Make room, for example with snapshot prune, or raise the quota of the bucket';
const TOKEN_HINT = 'Get a new session token, or use a profile or a role, whose credentials are renewed';
const CLOCK_HINT = 'Set the clock of this machine, or that of the server, to the right time';
const ARCHIVE_HINT =
  'Restore the object from the archive at your provider, and try again. Let no lifecycle rule archive the repository';
const VERSIONS_HINT = 'Let a lifecycle rule expire noncurrent versions, or raise the limit of the server';
const RETENTION_HINT =
  'Wait until its retention or hold has ended. Keep backups for longer than the bucket retains them, with --keep-within';
const REMOVAL_HINT =
  'These credentials may not delete, or a lock protects the object. Run snapshot prune with credentials that may delete';

/** The codes with which servers reject credentials that have expired or were replaced. */
export const STALE_CODES: ReadonlySet<string> = new Set([
  'ExpiredToken',
  'TokenRefreshRequired',
  'InvalidToken',
  'InvalidTokenId',
  'InvalidAccessKeyId',
]);
const BUSY_CODES = new Set(['SlowDown', 'Throttling', 'ThrottlingException', 'KMS.ThrottlingException']);
const SERVER_CODES = new Set(['InternalError', 'ServiceUnavailable', 'OperationAborted', 'ConditionalRequestConflict']);
/** The request was slow or damaged on its way to the server. */
const TRANSIT_CODES = new Set(['RequestTimeout', 'IncompleteBody', 'BadDigest', 'XAmzContentSHA256Mismatch']);
const FULL_CODES = new Set(['QuotaExceeded', 'XMinioStorageFull', 'XMinioAdminBucketQuotaExceeded']);
const ARCHIVED_CODE = 'InvalidObjectState';
/** Those of Google Cloud Storage and of R2. S3's Object Lock keeps the version, and so rejects nothing that is sent here. */
const RETAINED_CODES = new Set(['RetentionPolicyNotMet', 'ObjectUnderActiveHold', 'ObjectLockedByBucketPolicy']);
const REGION_CODES = new Set([
  'PermanentRedirect',
  'AuthorizationHeaderMalformed',
  'IllegalLocationConstraintException',
]);

export interface Rejection {
  readonly status: number;
  /** These four are empty if the server left them out. */
  readonly code: string;
  readonly message: string;
  readonly region: string;
  readonly date: string;
  readonly request: {
    /** How a message names the object. */
    readonly name: string;
    readonly isRemoval: boolean;
    /** Whether it asked for server-side encryption. */
    readonly isEncrypted: boolean;
  };
}

/** Judges an error that the server reported, either by its status or inside an answer with the status 200. */
// oxlint-disable-next-line complexity -- a flat list of error codes, of which the first match decides
export function judgeRejection(rejection: Rejection, settings: Settings): Failure {
  const { status, region, date, request } = rejection;
  const code = rejection.code.slice(0, 64);
  const said = rejection.message.slice(0, 300) || (code ? 'it reports an error' : 'it does not answer like S3');
  // AWS answers with 403 for an archived object, although no right is missing.
  const isDenied = code !== ARCHIVED_CODE && (status === 401 || status === 403 || code === 'AccessDenied');
  const isElsewhere = /^[\w-]{1,64}$/.test(region) && region !== settings.region;
  const fail = (hint: string, facts: FailureFacts = {}, problem = said): Failure =>
    new Failure(`${problem} (${code && `${code}, `}HTTP ${status})`, hint, {
      status,
      code,
      ...(isElsewhere && { region }),
      ...facts,
      ...(isDenied && { kind: 'refused', isTransient: false }),
    });

  if (code === 'RequestTimeTooSkewed') {
    const aheadS = Math.round((Date.now() - Date.parse(date)) / 1000);
    const skew = `this machine's clock is ${Math.abs(aheadS)} s ${aheadS > 0 ? 'ahead of' : 'behind'} the server's`;
    return fail(CLOCK_HINT, {}, Number.isNaN(aheadS) ? said : skew);
  }
  if (code === ARCHIVED_CODE) return fail(ARCHIVE_HINT, {}, `${request.name} is archived, and cannot be read`);
  if (code === 'MaxVersionsExceeded')
    return fail(VERSIONS_HINT, {}, `${request.name} has as many versions as the bucket allows`);
  if (RETAINED_CODES.has(code)) {
    const problem = `the bucket retains ${request.name}, and forbids ${request.isRemoval ? 'deleting' : 'replacing'} it`;
    return fail(
      request.isRemoval ? RETENTION_HINT : 'Wait until its retention or hold has ended',
      { kind: 'refused' },
      problem,
    );
  }
  if (FULL_CODES.has(code) || status === 507) return fail(ROOM_HINT);
  if (STALE_CODES.has(code) && code !== 'InvalidAccessKeyId') return fail(TOKEN_HINT);
  if (code === 'AccessDenied' && request.isRemoval) return fail(REMOVAL_HINT);
  if (isDenied) return fail('Check the credentials, and the policies of the bucket and of its KMS key');
  if (BUSY_CODES.has(code) || status === 429)
    return fail('The server limits the rate of requests. Try again later, or raise AWS_MAX_ATTEMPTS', {
      isTransient: true,
    });
  if (TRANSIT_CODES.has(code) || status === 408) return fail(NETWORK_HINT, { isTransient: true });
  const rejectsEncryption = /^kms[.:]/i.test(code) || code === 'InvalidArgument' || code === 'NotImplemented';
  if (request.isEncrypted && rejectsEncryption && (status < 500 || status === 501))
    return fail('Check that the server supports RAFT_INSPECTOR_S3_SSE, and knows RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID', {
      kind: 'usage',
    });
  // An unknown error inside a 200 arose after the server had accepted the request.
  if (SERVER_CODES.has(code) || (status >= 500 && status !== 501) || status === 200)
    return fail('The server has a fault. Try again later, or raise AWS_MAX_ATTEMPTS', { isTransient: true });
  if (code === 'NoSuchBucket') return fail('Check the name of the bucket, or create it');
  if (isElsewhere)
    return fail(`Set AWS_REGION to ${region}`, {}, `the bucket is in the region ${region}, not in ${settings.region}`);
  if (code === 'TemporaryRedirect') return fail('A new bucket can redirect for a day. Check AWS_REGION, or wait');
  if (REGION_CODES.has(code)) return fail('Set AWS_REGION to the region of the bucket');
  return fail(code ? 'Check the settings of the bucket, and the log of the server' : ENDPOINT_HINT);
}

/** Judges a request to which no answer began. */
export function judgeNoAnswer(error: unknown, { isVirtualHost }: Settings): Failure {
  const { code = '' } = error as NodeJS.ErrnoException;
  const style = isVirtualHost
    ? '. If the server lacks virtual hosts, set RAFT_INSPECTOR_S3_ADDRESSING_STYLE to path'
    : '';
  if (/^(?:ERR_SSL|ERR_TLS|EPROTO|UNABLE_TO_)|CERT/.test(code))
    return new Failure(
      `the TLS handshake failed (${code})`,
      `Check the scheme and the host of the endpoint, and name a private authority in AWS_CA_BUNDLE${style}`,
    );
  if (code === 'ECONNRESET' || code === 'EPIPE')
    return new Failure('the connection was cut', NETWORK_HINT, { isTransient: true });
  const hint =
    code === 'ENOTFOUND'
      ? `Check AWS_ENDPOINT_URL and AWS_REGION, and set HTTPS_PROXY if a proxy is needed${style}`
      : ENDPOINT_HINT;
  return new Failure(describeFailure(error), hint, { isTransient: true });
}

export function silentFailure(problem = 'no answer in time'): Failure {
  const hint = 'Check the server and the network on the way to it, or raise RAFT_INSPECTOR_S3_TIMEOUT';
  return new Failure(problem, hint, { isTransient: true, isSilent: true });
}

/** An answer that is incomplete, or not what S3 would send. */
export function malformedFailure(problem: string): Failure {
  return new Failure(problem, `${ENDPOINT_HINT}. A proxy may also have changed the answer`, { isTransient: true });
}
