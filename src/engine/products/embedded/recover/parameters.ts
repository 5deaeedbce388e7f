import { z } from 'zod';
import { counter } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import { salvageSchema } from '../../../model/evidence-schema.ts';

const id = z.string().min(1).max(1024);
const lineageMember = { clusterId: id, generation: counter, memberId: id };

const schema = z.strictObject({
  from: z.strictObject(lineageMember),
  to: z.strictObject({ ...lineageMember, name: z.string().max(1024) }),
  address: z.string().min(1).max(255).nullable(),
  term: counter,
  keepTo: counter,
  wallClockMs: counter,
  why: z.strictObject({
    planId: id,
    at: id,
    source: id,
    floor: counter,
    verdict: id,
    proof: id,
    statement: z.string(),
    facts: z.array(z.string()).readonly(),
  }),
  /**
   * The chain hash of the last kept entry, in lower-case hex. Two logs with the same hash are equal up to that entry.
   * Null if the log begins after it, or is rebuilt from a state.
   */
  keptChain: z
    .string()
    .regex(/^[0-9a-f]{32}$/)
    .nullable(),
  /** The source's commit index at the time of planning. */
  commitBefore: counter,
  /** If the source is damaged, its store is rebuilt from this part. */
  salvage: salvageSchema.optional(),
});

/** The parameters of a plan of kind `native`. */
export type NativeParameters = z.infer<typeof schema>;

/** Validates the parameters, which come from a file. @throws {RefusedError} `bad-plan`. */
export function readParameters(raw: Readonly<Record<string, unknown>>): NativeParameters {
  const parsed = schema.safeParse(raw);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw new RefusedError(
    'bad-plan',
    `the plan's parameters are not those of a native recovery (${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'unknown'})`,
    'Plan again with this version',
  );
}
