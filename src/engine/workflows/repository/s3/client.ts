import crypto from 'node:crypto';
import { Readable } from 'node:stream';
import { DeleteObjectCommand, S3Client } from '@aws-sdk/client-s3';
import type { HttpRequest, HttpResponse } from '@smithy/core/protocols';
import type { Credentials } from './credential-format.ts';
import type { RenewingCredentials } from './credentials.ts';
import { Failure, judgeRejection, malformedFailure, STALE_CODES } from './failure.ts';
import { DEFAULT_REGION, type Settings } from './settings.ts';
import { Transport, type Reading } from './transport.ts';

/** Any command of the SDK. */
export interface Command<Output> {
  readonly input: { Bucket: string | undefined; Key?: string | undefined; ServerSideEncryption?: string | undefined };
  resolveMiddleware(...given: never[]): (call: never) => Promise<{ output: Output }>;
}

/** Sends single attempts through the SDK. It throws a `Failure`, and repeating it is left to the caller. */
export class BucketClient {
  private readonly transport: Transport;
  private last: { settings: Settings; credentials: Credentials; sdk: S3Client } | null = null;

  constructor(
    public settings: Settings,
    private readonly credentials: RenewingCredentials,
    env: NodeJS.ProcessEnv,
  ) {
    this.transport = new Transport(settings, env);
  }

  /** The part of a command that names an object. */
  locate(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.settings.bucket, Key: this.settings.prefix + name };
  }

  async send<Output>(command: Command<Output>, reading: Reading = {}): Promise<Output> {
    const used = await this.credentials.get();
    const sendAs = (credentials: Credentials) =>
      this.sendAs(credentials, command, reading).catch((error: unknown) =>
        Promise.reject(this.transport.explain(error)),
      );
    try {
      return await sendAs(used);
    } catch (error) {
      if (!(error instanceof Failure) || !STALE_CODES.has(error.facts.code ?? '')) throw error;
      const renewed = await this.credentials.replace(used);
      if (renewed === null) throw error;
      return await sendAs(renewed);
    }
  }

  /** Servers reject a wrong region in many ways, so any rejection counts. A region that works is kept. */
  private async sendAs<Output>(credentials: Credentials, command: Command<Output>, reading: Reading): Promise<Output> {
    const sendIn = (settings: Settings) =>
      (this.findSdk(settings, credentials).send(command as never, reading as object) as Promise<Output>).catch(
        (error: unknown) => Promise.reject(judgeSdkError(error, command, settings, credentials)),
      );
    const { settings } = this;
    try {
      return await sendIn(settings);
    } catch (error) {
      const region = isRejection(error) ? (error.facts.region ?? DEFAULT_REGION) : settings.region;
      const other = region === settings.region ? undefined : await settings.inRegion?.(region);
      if (other === undefined) throw error;
      const answer = await sendIn(other).catch((again: unknown) => Promise.reject(isRejection(again) ? error : again));
      this.settings = other;
      return answer;
    }
  }

  private findSdk(settings: Settings, credentials: Credentials): S3Client {
    if (this.last?.settings !== settings || this.last.credentials !== credentials)
      this.last = { settings, credentials, sdk: createSdk(settings, credentials, this.transport) };
    return this.last.sdk;
  }
}

/** States every option that matters, because the SDK would take the others from the environment and the profile. */
function createSdk({ bucketUrl, region }: Settings, credentials: Credentials, transport: Transport): S3Client {
  const { expiration: _renewedElsewhere, ...keys } = credentials;
  const authSchemes = [{ name: 'sigv4', signingName: 's3', signingRegion: region, properties: {} }];
  const sdk = new S3Client({
    credentials: keys,
    requestHandler: transport.forSdk,
    // The SDK's rules for endpoints reject the names that other servers give to regions and buckets.
    endpointProvider: () => ({ url: new URL(bucketUrl), properties: { authSchemes } }),
    endpoint: bucketUrl,
    region: DEFAULT_REGION,
    useFipsEndpoint: false,
    useDualstackEndpoint: false,
    authSchemePreference: ['sigv4'],
    // The mode `auto` would ask the metadata service for the region.
    defaultsMode: 'standard',
    retryMode: 'standard',
    maxAttempts: 1,
    // Backups are named by this machine's clock, so a wrong one has to show.
    disableClockSkewCorrection: true,
    expectContinueHeader: false,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  // It would describe this machine to the server, and search the disk for that.
  sdk.middlewareStack.remove('getUserAgentMiddleware');
  sdk.middlewareStack.add(
    (next) => (call) => {
      fitOtherStores(call.request as HttpRequest);
      return next(call);
    },
    { step: 'build', priority: 'low' },
  );
  return sdk;
}

/** Object Lock and DeleteObjects require a checksum, and MD5 is the only one that all stores accept. */
function fitOtherStores({ headers, query, body }: HttpRequest): void {
  delete headers['x-amz-checksum-crc32'];
  delete headers['x-amz-sdk-checksum-algorithm'];
  if (body !== undefined) headers['content-md5'] = crypto.hash('md5', body as string | Uint8Array, 'base64');
  // It only names the command, and is no part of S3's API.
  delete query['x-id'];
}

function judgeSdkError(error: unknown, command: Command<unknown>, settings: Settings, used: Credentials): unknown {
  const { $response, Code, Region, message } = error as Error & Record<string, unknown> & { $response?: HttpResponse };
  // The SDK makes up this error if a server has begun to complete an upload, and sends only spaces.
  if ($response === undefined)
    return (error as Error).name === 'InternalError' ? malformedFailure('it did not confirm an upload') : error;
  const { statusCode: status, headers } = $response;
  if ($response.body instanceof Readable) $response.body.destroy();
  if (status < 300) return malformedFailure('its answer is incomplete, or not that of an S3 server');
  const code = typeof Code === 'string' ? Code : '';
  let said = code === '' || message === 'UnknownError' ? '' : message;
  // Some servers quote the request in their errors.
  for (const secret of [used.sessionToken, used.secretAccessKey])
    if (secret) said = said.replaceAll(secret, '[secret]');
  const request = {
    name: command.input.Key?.slice(settings.prefix.length) ?? 'an object',
    isRemoval: command instanceof DeleteObjectCommand,
    isEncrypted: command.input.ServerSideEncryption !== undefined,
  };
  const region = headers['x-amz-bucket-region'] ?? (typeof Region === 'string' ? Region : '');
  return judgeRejection({ status, code, message: said, region, date: headers['date'] ?? '', request }, settings);
}

function isRejection(error: unknown): error is Failure {
  return (
    error instanceof Failure &&
    error.facts.isTransient !== true &&
    [301, 400, 401, 403].includes(error.facts.status ?? 0)
  );
}
