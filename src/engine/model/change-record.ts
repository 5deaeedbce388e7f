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

/** What tells a machine from all others, whatever it is called. See `sites/machine-mark.ts`. */
export const MACHINE_MARK = z.object({ system: text, links: texts });
export type MachineMark = z.infer<typeof MACHINE_MARK>;

/** A host under the name that an operator has given it. A pod or a container has only one name, and no mark. */
const KNOWN_HOST = z.object({ name: text, machine: MACHINE_MARK.nullable() });
export type KnownHost = z.infer<typeof KNOWN_HOST>;

/** What a line means is up to the workflow that writes it. */
const JOURNAL_LINE = z.looseObject({ at: z.string(), event: z.string() });
export type JournalLine = Readonly<Record<'at' | 'event', string>>;

export const RECORD_FORMAT = 2;

export const CHANGE_RECORD = z.object({
  format: z.literal(RECORD_FORMAT),
  kind: z.enum(CHANGE_KINDS),
  id: text,
  /** The generation and the call of the command that has written it. A later command has a higher generation. */
  generation: z.number().int().nonnegative(),
  call: text,
  /** Counts the writes of this change, so that its newest copy is found without a clock. */
  serial: z.number().int(),
  /** The changes of the same kind that this one has taken the place of. */
  replaces: texts,
  isOpen: z.boolean(),
  /** Such as `member replace`, and its arguments. Flags are left out, because they may hold secrets. */
  command: text,
  args: texts,
  operators: texts,
  /** The hosts, under the names that the lines use. */
  hosts: z.array(KNOWN_HOST).max(1000).readonly(),
  startedAt: time,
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
  /** The journal. */
  lines: z.array(JOURNAL_LINE).readonly(),
  /** The plans to which it refers, by their names. */
  files: z.record(z.string(), z.string()),
});
export type ChangeRecord = z.infer<typeof CHANGE_RECORD>;

/** The argument in the record of a recovery that takes its cluster back to a point. */
export const REWIND = 'rewind';
