import { z } from 'zod';
import { jsonConfigurationSchema } from './configuration.ts';

/** The most that is read of a `meta.json`. */
export const MAX_META_BYTES = 4 << 20;
const counter = z.number().int().nonnegative().max(Number.MAX_SAFE_INTEGER);

const META_KEYS: readonly string[] = [
  ...['Version', 'ID', 'Index', 'Term', 'Peers', 'Configuration', 'ConfigurationIndex', 'Size', 'CRC'],
  ...['Servers', 'Suffrage', 'Address'],
];

/** Go's JSON decoder ignores the case of keys. */
function withGoKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withGoKeys);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([key, inner]) => {
    const known = META_KEYS.find((name) => name.toLowerCase() === key.toLowerCase());
    return [known ?? key, withGoKeys(inner)] as const;
  });
  return Object.fromEntries(entries);
}

/** `meta.json` of a FileSnapshotStore (hashicorp/raft file_snapshot.go `fileSnapshotMeta`, v1.7.3). */
export const snapshotMetaSchema = z.preprocess(
  withGoKeys,
  z.object({
    Version: counter.default(0),
    ID: z.string(),
    Index: counter,
    Term: counter,
    Peers: z.base64().nullish(),
    Configuration: jsonConfigurationSchema.nullish(),
    ConfigurationIndex: counter.default(0),
    Size: counter.default(0),
    CRC: z.base64().nullish(),
  }),
);

export type SnapshotMeta = z.output<typeof snapshotMetaSchema>;

/** @returns Why it cannot be read, as a string. */
export function parseMeta(bytes: Buffer): SnapshotMeta | string {
  try {
    const parsed = snapshotMetaSchema.safeParse(JSON.parse(bytes.toString('utf8')));
    if (parsed.success) return parsed.data;
    const issue = parsed.error.issues[0];
    return `meta.json is not a snapshot's: ${issue?.path.join('.') ?? ''} ${issue?.message ?? ''}`;
  } catch {
    return 'meta.json is not JSON';
  }
}
