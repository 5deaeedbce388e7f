import crypto from 'node:crypto';
import type { Chunks } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import { type Call, discard, type S3Client } from './client.ts';
import { Failure, malformedFailure } from './failure.ts';
import { readElement, renderElement } from './xml.ts';

/** S3 takes up to 10,000 parts, so an object can have 160,000 MiB. */
const PART_BYTES = 16 << 20;
/** Shows which upload an object came from. The ETag cannot, because under SSE-KMS it is not a digest of the content. */
const MARK = 'x-amz-meta-upload';

interface Multipart {
  readonly name: string;
  readonly uploadId: string;
  readonly mark: string;
}

export async function uploadObject(client: S3Client, name: string, content: Chunks): Promise<void> {
  let upload: Multipart | undefined;
  const tags: string[] = [];
  try {
    for await (const { body, isLast } of splitIntoParts(content)) {
      if (isLast && upload === undefined)
        return void (await send(client, { method: 'PUT', name, headers: askForEncryption(client), body }));
      upload ??= await begin(client, name);
      const query = { partNumber: String(tags.length + 1), uploadId: upload.uploadId };
      tags.push(await send(client, { method: 'PUT', name, query, body }));
      if (isLast) await complete(client, upload, tags);
    }
  } catch (error) {
    // This gets one attempt, so that it does not double the wait for a server that hangs.
    if (upload) await client.ask({ method: 'DELETE', name, query: { uploadId: upload.uploadId } }).catch(() => null);
    throw error;
  }
}

function askForEncryption({ settings: { serverEncryption } }: S3Client): Record<string, string> {
  if (serverEncryption === null) return {};
  const { kind, keyId } = serverEncryption;
  return {
    'x-amz-server-side-encryption': kind,
    ...(keyId && { 'x-amz-server-side-encryption-aws-kms-key-id': keyId }),
  };
}

/** Returns the ETag, without which the answer may be that of a proxy. */
function send(client: S3Client, call: Call): Promise<string> {
  return withAttempts(client.settings, async () => {
    const { etag } = (await client.ask(call)).headers;
    if (etag === undefined) throw malformedFailure('it did not confirm an upload');
    return etag;
  });
}

/** The parts take their encryption from this request, and S3 rejects a part that repeats the headers. */
function begin(client: S3Client, name: string): Promise<Multipart> {
  const mark = crypto.randomUUID();
  const headers = { ...askForEncryption(client), [MARK]: mark };
  return withAttempts(client.settings, async () => {
    const { body } = await client.ask({ method: 'POST', name, query: { uploads: '' }, headers }, 'UploadId');
    return { name, uploadId: readElement(body, 'UploadId'), mark };
  });
}

function complete(client: S3Client, upload: Multipart, tags: readonly string[]): Promise<void> {
  const { name, uploadId } = upload;
  const parts = tags.map((tag, at) => `<Part><PartNumber>${at + 1}</PartNumber>${renderElement('ETag', tag)}</Part>`);
  const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
  return withAttempts(client.settings, async () => {
    try {
      await client.ask({ method: 'POST', name, query: { uploadId }, body }, 'CompleteMultipartUploadResult');
    } catch (error) {
      if (!(error instanceof Failure) || error.facts.code !== 'NoSuchUpload') throw error;
      // The upload is also gone if an earlier attempt succeeded and only its answer was lost.
      if (await isStored(client, upload)) return;
      throw new Failure(
        `the upload of ${name} was aborted on the server`,
        'Run the command again, and check that no lifecycle rule aborts uploads too early',
      );
    }
  });
}

async function isStored(client: S3Client, { name, mark }: Multipart): Promise<boolean> {
  try {
    const { headers, body } = await client.open({ method: 'GET', name, headers: { range: 'bytes=0-0' } });
    await discard(body);
    return headers[MARK] === mark;
  } catch (error) {
    if (error instanceof Failure && error.facts.code === 'NoSuchKey') return false;
    throw error;
  }
}

/** All parts but the last have the same size, which some servers require. */
async function* splitIntoParts(content: Chunks): AsyncGenerator<{ body: Buffer; isLast: boolean }> {
  let held: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of content) {
    held.push(chunk);
    for (bytes += chunk.length; bytes > PART_BYTES; bytes -= PART_BYTES) {
      const joined = Buffer.concat(held);
      held = [Buffer.from(joined.subarray(PART_BYTES))];
      yield { body: joined.subarray(0, PART_BYTES), isLast: false };
    }
  }
  yield { body: Buffer.concat(held), isLast: true };
}
