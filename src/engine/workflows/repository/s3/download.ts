import type { Readable } from 'node:stream';
import { GetObjectCommand, type GetObjectCommandOutput } from '@aws-sdk/client-s3';
import { withAttempts } from './attempts.ts';
import type { BucketClient } from './client.ts';
import { Failure, malformedFailure, NETWORK_HINT } from './failure.ts';
import { readChunks } from './transport.ts';

/** This much is read before any of it is handed on, so that a small object can be read again if it is replaced. */
const HELD_BYTES = 1 << 20;

/** The rest of the version that was being read cannot be had. */
class NotResumable extends Failure {}

/** Returns null if the object does not exist. All bytes belong to one version of the object. */
export async function downloadObject(client: BucketClient, name: string): Promise<AsyncIterable<Uint8Array> | null> {
  for (let attempt = 1; ; attempt++) {
    try {
      const answer = await withAttempts(client.settings, () => open(client, name));
      const download = new Download(client, name, answer);
      await download.readAhead();
      return download;
    } catch (error) {
      if (error instanceof Failure && error.facts.code === 'NoSuchKey') return null;
      if (!(error instanceof NotResumable) || attempt >= client.settings.maxAttempts) throw error;
    }
  }
}

function open(client: BucketClient, name: string, rest?: { Range: string; IfMatch: string }) {
  return client.send(new GetObjectCommand({ ...client.locate(name), ...rest }), { isStreamed: true });
}

class Download implements AsyncIterable<Uint8Array> {
  private readonly etag: string | undefined;
  /** NaN if the server did not say. */
  private readonly totalBytes: number;
  private readonly held: Buffer[] = [];
  private receivedBytes = 0;
  /** Null after the connection has failed. */
  private chunks: AsyncGenerator<Buffer> | null;

  constructor(
    private readonly client: BucketClient,
    private readonly name: string,
    { ETag, ContentLength, Body }: GetObjectCommandOutput,
  ) {
    this.etag = ETag;
    this.totalBytes = ContentLength ?? NaN;
    this.chunks = readChunks(Body as Readable, client.settings.silenceMs);
  }

  async readAhead(): Promise<void> {
    while (this.receivedBytes <= HELD_BYTES) {
      const chunk = await this.next();
      if (chunk === null) return;
      this.held.push(chunk);
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    try {
      yield* this.held.splice(0);
      for (let chunk = await this.next(); chunk !== null; chunk = await this.next()) yield chunk;
    } finally {
      await this.chunks?.return(undefined);
    }
  }

  /** Returns null at the end. Every chunk has its own attempts, so a download fails only when it makes no progress. */
  private next(): Promise<Buffer | null> {
    return withAttempts(this.client.settings, async () => {
      try {
        const { done, value } = await (this.chunks ??= this.resume()).next();
        if (done && this.receivedBytes < this.totalBytes) throw malformedFailure('its answer ended early');
        if (done) return null;
        this.receivedBytes += value.length;
        return value;
      } catch (error) {
        this.chunks = null;
        if (!(error instanceof Failure)) throw error;
        if (error.facts.status === 412 || error.facts.code === 'NoSuchKey') throw this.replaced();
        const problem = `the download of ${this.name} stopped after ${this.receivedBytes} bytes; ${error.message}`;
        throw error.facts.isTransient ? new Failure(problem, error.hint, error.facts) : error;
      }
    });
  }

  private async *resume(): AsyncGenerator<Buffer> {
    const { client, name, etag, receivedBytes } = this;
    if (receivedBytes === this.totalBytes) return;
    if (etag === undefined || etag.startsWith('W/'))
      throw new NotResumable(`the download of ${name} broke off, and cannot be resumed without an ETag`, NETWORK_HINT);
    const rest = { Range: `bytes=${receivedBytes}-`, IfMatch: etag };
    const { $metadata, ETag, ContentRange = '', Body } = await open(client, name, rest);
    // A server or a proxy may ignore either header, so the answer itself has to show what it holds.
    let at = $metadata.httpStatusCode === 206 ? Number(/^bytes (\d+)-/.exec(ContentRange)?.[1] ?? Infinity) : 0;
    if (ETag !== etag || at > receivedBytes) {
      (Body as Readable).destroy();
      throw ETag === etag ? malformedFailure('it sent another range than was requested') : this.replaced();
    }
    for await (const chunk of readChunks(Body as Readable, client.settings.silenceMs)) {
      const fresh = chunk.subarray(this.receivedBytes - at);
      at += chunk.length;
      if (fresh.length > 0) yield fresh;
    }
  }

  private replaced(): NotResumable {
    return new NotResumable(`${this.name} was replaced or removed during its download`, 'Run the command again');
  }
}
