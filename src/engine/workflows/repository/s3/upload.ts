import crypto from 'node:crypto';
import { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  GetObjectCommand,
  type S3Client,
  type ServerSideEncryption,
} from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import type { Chunks } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import type { BucketClient, Command } from './client.ts';
import { Failure, malformedFailure } from './failure.ts';

/** S3 takes up to 10,000 parts, so an object can have 160,000 MiB. */
const PART_BYTES = 16 << 20;

/** Holds one part at a time. An upload that fails is aborted. */
export async function uploadObject(client: BucketClient, name: string, content: Chunks): Promise<void> {
  const { serverEncryption, bucketUrl } = client.settings;
  // Shows which upload an object came from. The ETag cannot, because under SSE-KMS it is not a digest of the content.
  const mark = crypto.randomUUID();
  const params = {
    ...client.locate(name),
    Body: Readable.from(content),
    Metadata: { upload: mark },
    ServerSideEncryption: serverEncryption?.kind as ServerSideEncryption | undefined,
    SSEKMSKeyId: serverEncryption?.keyId ?? undefined,
  };
  // This is all that `Upload` uses of a client.
  const sender = {
    config: { endpoint: () => new URL(bucketUrl), requestChecksumCalculation: () => 'WHEN_REQUIRED' },
    send: (command: Command<Confirmation>) =>
      command instanceof AbortMultipartUploadCommand
        ? // This gets one attempt, so that it does not double the wait for a server that hangs.
          client.send(command).catch(() => null)
        : withAttempts(client.settings, () => sendStep(client, command, name, mark)),
  };
  await new Upload({ client: sender as unknown as S3Client, params, partSize: PART_BYTES, queueSize: 1 }).done();
}

/** An answer without any of these may be that of a proxy. */
type Confirmation = Partial<Record<'ETag' | 'UploadId' | 'Location', string | undefined>>;

async function sendStep(client: BucketClient, command: Command<Confirmation>, name: string, mark: string) {
  try {
    const answer = await client.send(command);
    if (answer.ETag || answer.UploadId || answer.Location) return answer;
    throw malformedFailure('it did not confirm an upload');
  } catch (error) {
    const isGone = error instanceof Failure && error.facts.code === 'NoSuchUpload';
    if (!isGone) throw error;
    // The upload is also gone if an earlier attempt completed it and only its answer was lost.
    if (command instanceof CompleteMultipartUploadCommand && (await readMark(client, name)) === mark) return {};
    throw new Failure(
      `the upload of ${name} was aborted on the server`,
      'Run the command again, and check that no lifecycle rule aborts uploads too early',
    );
  }
}

async function readMark(client: BucketClient, name: string): Promise<string | undefined> {
  try {
    const command = new GetObjectCommand({ ...client.locate(name), Range: 'bytes=0-0' });
    const { Body, Metadata } = await client.send(command, { isStreamed: true });
    (Body as Readable).destroy();
    return Metadata?.['upload'];
  } catch (error) {
    if (error instanceof Failure && error.facts.code === 'NoSuchKey') return undefined;
    throw error;
  }
}
