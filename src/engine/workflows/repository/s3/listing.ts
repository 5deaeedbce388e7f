import type { ListedObject } from '../object-store.ts';
import { withAttempts } from './attempts.ts';
import type { S3Client } from './client.ts';
import { malformedFailure } from './failure.ts';
import { readElement, readElements } from './xml.ts';

export async function* listObjects(client: S3Client, folder: string, after: string): AsyncGenerator<ListedObject> {
  const { prefix } = client.settings;
  let position: Record<string, string> | null = after === '' ? {} : { 'start-after': prefix + after };
  while (position !== null) {
    const query = { 'list-type': '2', prefix: `${prefix}${folder}/`, ...position };
    const page: Page = await withAttempts(client.settings, () => readPage(client, query));
    yield* page.objects;
    position = page.token === null ? null : { 'continuation-token': page.token };
  }
}

interface Page {
  readonly objects: readonly ListedObject[];
  /** Null only if the server has stated that this is the last page. */
  readonly token: string | null;
}

/** Checks the whole page before any of it is used, because callers take a missing name for a missing object. */
async function readPage(client: S3Client, query: Readonly<Record<string, string>>): Promise<Page> {
  const { body } = await client.ask({ method: 'GET', query }, 'ListBucketResult');
  const objects = readElements(body, 'Contents').map((item) => {
    const [key, size] = [readElement(item, 'Key'), readElement(item, 'Size')];
    if (!key.startsWith(query['prefix'] ?? '') || !/^\d{1,15}$/.test(size))
      throw malformedFailure('its listing has a malformed entry');
    return { name: key.slice(client.settings.prefix.length), bytes: Number(size) };
  });
  if (readElement(body, 'IsTruncated') === 'false') return { objects, token: null };
  const token = readElement(body, 'NextContinuationToken');
  if (token === '' || token === query['continuation-token']) throw malformedFailure('its listing does not continue');
  return { objects, token };
}
