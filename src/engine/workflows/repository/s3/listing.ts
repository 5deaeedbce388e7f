import type { ListedObject, ListOptions } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import type { S3Client } from './client.ts';
import { malformedFailure } from './failure.ts';
import { readElement, readElements } from './xml.ts';

/** A server that passes a million deleted objects is silent for a minute or two. */
const PATIENCE = 20;
const ARCHIVE_CLASSES = new Set(['GLACIER', 'DEEP_ARCHIVE']);

export async function* listObjects(
  client: S3Client,
  folder: string,
  after: string,
  { before, pageSize, isLong = false }: ListOptions,
): AsyncGenerator<ListedObject> {
  const { prefix } = client.settings;
  // S3 has no upper bound, but all names between two others share their beginning.
  const shared = before === undefined ? '' : findSharedStart(after, before);
  const scope = { 'list-type': '2', prefix: prefix + (shared.startsWith(`${folder}/`) ? shared : `${folder}/`) };
  let position: Record<string, string> | null = {
    ...(after !== '' && { 'start-after': prefix + after }),
    ...(pageSize !== undefined && { 'max-keys': String(pageSize) }),
  };
  while (position !== null) {
    const query = { ...scope, ...position };
    const page: Page = await withAttempts(client.settings, () => readPage(client, query, isLong ? PATIENCE : 1));
    yield* page.objects;
    position = page.token === null ? null : { 'continuation-token': page.token };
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

/** Checks the whole page before any of it is used, because callers take a missing name for a missing object. */
async function readPage(client: S3Client, query: Readonly<Record<string, string>>, patience: number): Promise<Page> {
  const { body } = await client.ask({ method: 'GET', query, patience }, 'ListBucketResult');
  const objects = readElements(body, 'Contents').map((item) => {
    const [key, size] = [readElement(item, 'Key'), readElement(item, 'Size')];
    if (!key.startsWith(query['prefix'] ?? '') || !/^\d{1,15}$/.test(size))
      throw malformedFailure('its listing has a malformed entry');
    const isArchived = ARCHIVE_CLASSES.has(readElement(item, 'StorageClass'));
    return { name: key.slice(client.settings.prefix.length), bytes: Number(size), ...(isArchived && { isArchived }) };
  });
  if (readElement(body, 'IsTruncated') === 'false') return { objects, token: null };
  const token = readElement(body, 'NextContinuationToken');
  if (token === '' || token === query['continuation-token']) throw malformedFailure('its listing does not continue');
  return { objects, token };
}
