// Adds the size of its database to the end of a server that may lack memory. Its service knows nothing of its data.
import { unlessFailed } from '../../live/failures.ts';
import { mayLackMemory, type ProcessEnd } from '../../model/process-end.ts';
import { listData } from '../data/listing.ts';
import { isMainFile } from '../data/shape.ts';
import { KilledAtStartError } from '../services/start-failure.ts';
import type { HostServer } from './find-server.ts';

async function withDatabaseSize(end: ProcessEnd, { data }: Pick<HostServer, 'data'>): Promise<ProcessEnd> {
  const listing = mayLackMemory(end) ? await unlessFailed(listData(data)) : null;
  const sizes = (listing?.files ?? []).flatMap(({ path, bytes }) => (isMainFile(path) ? bytes : []));
  return sizes.length === 0 ? end : { ...end, databaseBytes: Math.max(...sizes) };
}

/** Null if it has ended well, or that is not known. */
export async function readServerEnd(server: Pick<HostServer, 'service' | 'data'>): Promise<ProcessEnd | null> {
  const end = await unlessFailed(Promise.resolve(server.service.readEnd?.()));
  return end == null ? null : withDatabaseSize(end, server);
}

/** Returns the error of a failed start, with the size of the database if that may be the reason. */
export async function measureFailedStart(error: unknown, server: Pick<HostServer, 'data'>): Promise<unknown> {
  if (!(error instanceof KilledAtStartError)) return error;
  return new KilledAtStartError(error.subject, await withDatabaseSize(error.end, server));
}
