import { ListObjectsV2Command, type ListObjectsV2Request } from '@aws-sdk/client-s3';
import type { ListedObject, ListOptions } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import type { BucketClient } from './client.ts';
import { Failure, malformedFailure } from './failure.ts';

/** A server that passes a million deleted objects is silent for a minute or two. */
const PATIENCE = 20;
const ARCHIVE_CLASSES = new Set(['GLACIER', 'DEEP_ARCHIVE']);

export async function* listObjects(
  client: BucketClient,
  folder: string,
  after: string,
  { before, pageSize, isLong = false }: ListOptions,
): AsyncGenerator<ListedObject> {
  const { bucket, prefix } = client.settings;
  // S3 has no upper bound, but all names between two others share their beginning.
  const shared = before === undefined ? '' : findSharedStart(after, before);
  const start = folder === '' ? '' : `${folder}/`;
  const scope = { Bucket: bucket, Prefix: prefix + (shared.startsWith(start) ? shared : start) };
  let position: Partial<ListObjectsV2Request> | null = {
    ...(after !== '' && { StartAfter: prefix + after }),
    MaxKeys: pageSize,
  };
  while (position !== null) {
    const page: Page = await readPageWithRestores(client, { ...scope, ...position }, isLong ? PATIENCE : 1);
    yield* page.objects;
    position = page.token === null ? null : { ContinuationToken: page.token };
  }
}

function findSharedStart(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}

interface Page {
  readonly objects: readonly ListedObject[];
  /** Null only if the server has stated that this is the last page. */
  readonly token: string | null;
}

/**
 * An object that was brought back from an archive keeps its class. Only a page with such a class is read again with
 * the header that asks for restores, because another store may reject a header that it does not know.
 */
async function readPageWithRestores(client: BucketClient, query: ListObjectsV2Request, patience: number) {
  const read = (asked: ListObjectsV2Request) => withAttempts(client.settings, () => readPage(client, asked, patience));
  const page = await read(query);
  if (!page.objects.some(({ isArchived }) => isArchived)) return page;
  return await read({ ...query, OptionalObjectAttributes: ['RestoreStatus'] }).catch((error: unknown) => {
    if (error instanceof Failure && [400, 403, 501].includes(error.facts.status ?? 0)) return page;
    throw error;
  });
}

function prepare(page: string): string {
  // The SDK would read an empty size as 0, and any other word than `true` as the end of the listing.
  if (/<Size(?!>\d{1,15}<)|<IsTruncated(?!>(?:true|false)<)/.test(page))
    throw malformedFailure('its listing has a malformed value');
  // These are not needed, and take much of the time of parsing.
  return page.replaceAll(/<(LastModified|ETag)>[^<]*<\/\1>/g, '');
}

/** Checks the whole page before any of it is used, because callers take a missing name for a missing object. */
async function readPage(client: BucketClient, query: ListObjectsV2Request, patience: number): Promise<Page> {
  const answer = await client.send(new ListObjectsV2Command(query), { patience, prepare });
  const objects = (answer.Contents ?? []).map(({ Key = '', Size: bytes, StorageClass = '', RestoreStatus }) => {
    if (!Key.startsWith(query.Prefix ?? '') || bytes === undefined)
      throw malformedFailure('its listing has a malformed entry');
    const isArchived = ARCHIVE_CLASSES.has(StorageClass) && RestoreStatus?.IsRestoreInProgress !== false;
    return { name: Key.slice(client.settings.prefix.length), bytes, ...(isArchived && { isArchived }) };
  });
  const { IsTruncated, NextContinuationToken: token } = answer;
  if (IsTruncated === false) return { objects, token: null };
  if (!token || token === query.ContinuationToken) throw malformedFailure('its listing does not continue');
  return { objects, token };
}
