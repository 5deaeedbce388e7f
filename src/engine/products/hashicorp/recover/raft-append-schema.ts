import { z } from 'zod';
import { counter, keptLogSchema, logEditSchema, positionSchema, serverSchema } from './log-edit-parameters.ts';
import { nodeIdSchema } from './side-files.ts';
import { vaultRebuildSchema } from './vault-rebuild.ts';

export const raftAppendSchema = z.strictObject({
  server: serverSchema,
  /** The last entry that is kept. */
  kept: positionSchema,
  keptLog: keptLogSchema,
  coveredTo: counter,
  /** Of the configuration entry; becomes the current term as well. */
  term: counter,
  appendedAt: z.enum(['absent', 'binary', 'timestamp', 'timestamp-ext', 'nil']),
  unixMs: counter,
  edit: logEditSchema,
  nodeId: nodeIdSchema,
  vault: vaultRebuildSchema.optional(),
});
export type RaftAppendParameters = z.output<typeof raftAppendSchema>;
