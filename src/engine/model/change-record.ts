// What a change leaves beside the servers, so that anybody can see it and continue it.
import { z } from 'zod';

/** Each kind has a record of its own, so that replacing a member does not erase an unfinished recovery or upgrade. */
export const CHANGE_KINDS = ['recovery', 'member', 'upgrade', 'drill'] as const;
export type ChangeKind = (typeof CHANGE_KINDS)[number];

const text = z.string().max(4096);
const texts = z.array(text).max(1000).readonly();
const time = z.iso.datetime();

/** An operator's command that stops a member. It outlives the process that started it. */
export const RUNNING_HOOK = z.object({
  memberId: text,
  name: text,
  /** The user and the machine that run it, and the file there that shows its state. */
  origin: text,
  file: text,
  /** When its time limit ends. */
  until: time,
});
export type RunningHook = z.infer<typeof RUNNING_HOOK>;

export const CHANGE_RECORD = z.object({
  format: z.literal(1),
  kind: z.enum(CHANGE_KINDS),
  id: text,
  /** Counts the writes of this change, so that its newest copy is found without a clock. */
  serial: z.number().int(),
  /** The changes of the same kind that this one has taken the place of. */
  replaces: texts,
  isOpen: z.boolean(),
  /** Such as `member replace`, and its arguments. Flags are left out, because they may hold secrets. */
  command: text,
  args: texts,
  operators: texts,
  /** The name by which the last operator knew the host of this copy. */
  host: text.optional(),
  startedAt: time,
  updatedAt: time,
  /** What the operator has confirmed, as a sentence. */
  intent: text,
  loss: z
    .object({ verdict: z.enum(['none', 'possible', 'certain']), lines: z.array(z.string()).readonly() })
    .nullable(),
  /** The ids of the members when it began, and the number of voters that it ends with. */
  members: texts,
  voters: z.number().int().nullable(),
  /** The last steps. Each is recorded before it is taken. */
  steps: texts,
  /** For each member that this or an earlier change was to remove, the words that named it. */
  leaving: z.array(texts).max(1000).readonly(),
  hook: RUNNING_HOOK.nullable(),
  /** The journal and the plan, by their names. */
  files: z.record(z.string(), z.string()),
});
export type ChangeRecord = z.infer<typeof CHANGE_RECORD>;

/** The argument in the record of a recovery that takes its cluster back to a point. */
export const REWIND = 'rewind';
