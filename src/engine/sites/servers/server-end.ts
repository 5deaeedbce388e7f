// Completes what a service says about the end of its server, because it knows neither the data nor the product.
import { unlessFailed } from '../../live/failures.ts';
import { Matcher } from '../../model/matcher.ts';
import { mayLackMemory, type ProcessEnd } from '../../model/process-end.ts';
import { SYSTEM_ERRORS } from '../../model/system-messages.ts';
import { listData } from '../data/listing.ts';
import { isMainFile } from '../data/shape.ts';
import type { IsKnownEnd } from '../services/server-log.ts';
import { EndedAtStartError, KilledAtStartError } from '../services/start-failure.ts';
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

/** Such a message need not have a level, or any word that reports trouble. */
export async function loadKnownEnds({ health }: HostServer['product']): Promise<IsKnownEnd> {
  const messages = [...SYSTEM_ERRORS, ...((await health.loadLogRules?.())?.messages ?? [])];
  const matcher = new Matcher(messages.filter(({ weight }) => weight === 'fatal'));
  return (line) => matcher.find(line).length > 0;
}

/** Returns the error of a failed start with the product's own reason, or with the size of the database if that may be it. */
export async function explainFailedStart(
  error: unknown,
  server: Pick<HostServer, 'data' | 'product'>,
): Promise<unknown> {
  if (error instanceof EndedAtStartError) return error.explain(await loadKnownEnds(server.product));
  if (!(error instanceof KilledAtStartError)) return error;
  return new KilledAtStartError(error.subject, await withDatabaseSize(error.end, server));
}
