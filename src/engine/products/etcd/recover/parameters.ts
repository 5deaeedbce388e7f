import { z } from 'zod';
import { counter } from '../../../disk/target-kit.ts';
import { CONF_CHANGE_TYPES } from '../disk/raft-messages.ts';

const id = z.string().regex(/^[0-9a-f]{1,16}$/);
const text = z.string().max(65_536);
/** A path that cannot lead out of the data directory. */
const below = z
  .string()
  .max(4096)
  .refine((text) => !text.startsWith('/') && !text.split('/').includes('..'), 'leads out of the data directory');

/** Raises the db's revision by adding one empty revision and marking all earlier ones as compacted. */
const bumpSchema = z.strictObject({
  db: below,
  revision: counter.min(2),
  /** The db before the bump. The entries after `applied` are rewritten to fit the new revisions. */
  before: z.strictObject({ revision: counter, compacted: z.int().min(-1), applied: counter }),
});

const changeSchema = z.strictObject({
  index: counter,
  type: z.enum(CONF_CHANGE_TYPES),
  id,
  context: text.nullable(),
});

/** The parameters of `etcd-append`: where the intact records of the newest segment end, and what to append. */
export const appendSchema = z.strictObject({
  tail: below,
  endOffset: counter,
  crc: counter,
  term: counter,
  vote: id.nullable(),
  commit: counter,
  changes: z.array(changeSchema).min(1).max(10_000),
  /** A bump needs a rebuild of the log. */
  bump: z.null(),
});

const memberSchema = z.strictObject({
  id,
  name: text.nullable(),
  peerUrls: z.array(text).max(100),
  clientUrls: z.array(text).max(100),
});

/** The parameters of `etcd-rebuild`. The entries themselves are copied from the old log. */
export const rebuildSchema = z.strictObject({
  walDir: below,
  snapDir: below,
  db: below,
  /** The file that becomes `db`: the db itself, or one received from a leader. Null: the log fills an empty db. */
  dbFrom: below.nullable(),
  /** The `.snap` file whose v2 keys are kept. */
  storeFrom: below.nullable(),
  clusterId: id,
  snapshot: z.strictObject({ term: counter, index: counter }),
  /** The last entry that is kept. It equals the snapshot's index if no entry is kept. */
  keepTo: counter,
  term: counter,
  version: text.nullable(),
  minor: z.int(),
  member: memberSchema,
  removed: z.array(id).max(10_000),
  bump: bumpSchema.nullable(),
});

export type BumpParameters = z.infer<typeof bumpSchema>;
export type AppendParameters = z.infer<typeof appendSchema>;
export type RebuildParameters = z.infer<typeof rebuildSchema>;
