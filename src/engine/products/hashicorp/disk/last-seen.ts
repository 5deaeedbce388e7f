import path from 'node:path';
import { z } from 'zod';
import { type Finding, finding } from '../../../model/finding.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { isFile } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';
import { readSmallFile } from '../../../system/durable.ts';
import type { RaftLayout } from './layout.ts';

/**
 * A current Consul server records in this file when it last ran, and refuses to start if that is longer ago than
 * `server_rejoin_age_max`. Without the file it starts, and writes a new one.
 * @see Consul, agent/consul/server_metadata.go
 */
export const LAST_SEEN_FILE = 'server_metadata.json';

const DEFAULT_LIMIT_DAYS = 7;
const MAX_BYTES = 4096;
const lastSeenSchema = z.object({ last_seen_unix: z.number() });

export function hasLastSeenFile({ root, program }: RaftLayout): boolean {
  return program === 'consul' && isFile(path.join(root, LAST_SEEN_FILE));
}

/** The limit is a setting, so an old file is a warning, and no proof that the server does not start. */
export function lastSeenFindings({ root, program }: RaftLayout): Finding[] {
  if (program !== 'consul') return [];
  const read = (): unknown =>
    JSON.parse(readSmallFile(REAL_FILES, path.join(root, LAST_SEEN_FILE), MAX_BYTES)?.toString() ?? '');
  const seconds = lastSeenSchema.safeParse(orElse(read, null)).data?.last_seen_unix;
  const days = seconds === undefined ? 0 : Math.floor((Date.now() / 1000 - seconds) / 86_400);
  if (days < DEFAULT_LIMIT_DAYS) return [];
  const message = `the server last ran ${days} days ago, and Consul refuses to start after server_rejoin_age_max (by default 7 days)`;
  const fix = `Keep the data, whatever Consul suggests. Move ${LAST_SEEN_FILE} out of the directory; a recovery plan does that too`;
  return [finding('offline-too-long', 'warn', message, { file: LAST_SEEN_FILE, fix })];
}
