import fs from 'node:fs';
import { z } from 'zod';
import { CorruptDataError, RefusedError, UnreadableError, UsageError } from '../../errors.ts';
import { StepRecorder } from '../../operations/steps/recorder.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { unwritableError } from '../../operations/steps/unwritable.ts';
import { HIDDEN, hideBatch, type JournalKeys, openBatch } from './hidden-writes.ts';

/** A journal has to stay small enough to be read back. */
const MAX_BYTES = 200 << 20;
const NOT_A_JOURNAL = { problem: 'this is not a journal of kv restore', hint: 'Name another file' };

const VALUE = z.object({ value: z.string(), flags: z.string().optional() });
const REVISION = z.object({ revision: z.number() });
const INTENT = z.object({
  key: z.string(),
  digest: z.string(),
  replaced: z.union([VALUE, REVISION, z.literal('sealed')]).nullable(),
});
const LINE = z.discriminatedUnion('event', [
  z.object({ event: z.literal('kv-restore'), at: z.string(), product: z.string(), clusterId: z.string().nullable() }),
  z.object({ event: z.literal('writing'), keys: z.array(INTENT), hidden: HIDDEN.optional() }),
  z.object({
    event: z.literal('written'),
    revisions: z.array(z.number().nullable()),
    stamps: z.array(z.string().nullable()).optional(),
  }),
]);

/** A write that is about to be sent. */
export interface Intent {
  readonly key: string;
  readonly digest: string;
  /** The value in base64, or the revision under which the cluster keeps it. */
  readonly replaced: z.output<typeof VALUE> | z.output<typeof REVISION> | null;
}

export interface RecordedWrite extends Omit<Intent, 'digest'> {
  /** Undefined if the write got no answer, and 0 if its revision is not known. Only the value then shows whose it is. */
  readonly revision: number | undefined;
  /** As in `StampedValue`. */
  readonly stamp?: string | undefined;
  /** Whether the written value has this digest. Null if the key of the digests is not at hand. */
  readonly hasDigest: ((digest: string) => boolean) | null;
}

type Line = z.output<typeof LINE>;
type Writing = Extract<Line, { event: 'writing' }>;

export interface JournalCluster {
  readonly product: string;
  /** Null if the operator's credentials may not read it. */
  readonly clusterId: string | null;
}

/** Records each batch of `kv restore` before it is sent, and its result afterwards. */
export class PutBackJournal {
  private readonly recorder: StepRecorder<Line>;

  /**
   * Opens a new journal or an existing one.
   * @param secrecy Set if the values are secrets.
   * @throws {RefusedError} `other-cluster`.
   */
  constructor(
    readonly file: string,
    private readonly cluster: JournalCluster,
    private readonly secrecy: JournalKeys | null,
  ) {
    this.recorder = StepRecorder.open(file, {
      parse: parseLine,
      otherLines: NOT_A_JOURNAL,
      unwritable: (cause) => unwritableError(`the journal ${file}`, cause, 'Name another with --journal'),
    });
    const [first] = this.recorder.lines;
    // The operator names the file. One without a newline must not be taken for an unfinished line, and be cut off.
    if (first === undefined && (REAL_FILES.facts(file)?.bytes ?? 0) > 0)
      throw new CorruptDataError(file, 0, NOT_A_JOURNAL.problem, NOT_A_JOURNAL.hint);
    if (first?.event !== 'kv-restore') return;
    const isOtherId = first.clusterId !== null && cluster.clusterId !== null && first.clusterId !== cluster.clusterId;
    if (isOtherId || first.product !== cluster.product)
      throw new RefusedError(
        'other-cluster',
        `${file} was written for the ${first.product} cluster ${first.clusterId}, and this one is ${cluster.clusterId}`,
        'Check the endpoint',
      );
  }

  get isEmpty(): boolean {
    return this.recorder.lines.length === 0;
  }

  /** Whether its undo needs the private key. */
  get hasSealedValues(): boolean {
    return this.recorder.lines.some((line) => line.event === 'writing' && hasSealed(line));
  }

  async begin(keys: Intent[]): Promise<void> {
    const line: Writing = this.secrecy === null ? { event: 'writing', keys } : await hide(keys, this.secrecy);
    const { product, clusterId } = this.cluster;
    if (this.isEmpty) this.recorder.record({ event: 'kv-restore', product, clusterId });
    if (fs.statSync(this.file).size + JSON.stringify(line).length > MAX_BYTES)
      throw new UsageError(`the journal ${this.file} is full`, 'Run this again with another --journal');
    this.recorder.append(line);
  }

  end(revisions: (number | null)[], stamps: (string | null)[] = []): void {
    this.recorder.append({ event: 'written', revisions, ...(stamps.some(Boolean) && { stamps }) });
  }

  /** The writes that took effect, and those that may have. @throws {RefusedError} `wrong-key`. */
  async writes(): Promise<RecordedWrite[]> {
    const { lines } = this.recorder;
    if (lines.length === 0)
      throw new UnreadableError(this.file, 'is missing or empty', 'Name the journal of kv restore');
    // A run that was repeated may have sent a key twice.
    const writes = new Map<string, RecordedWrite>();
    for (const [at, line] of lines.entries()) {
      if (line.event !== 'writing') continue;
      const next = lines[at + 1];
      for (const [place, write] of (await this.reveal(line)).entries()) {
        const result = next?.event === 'written' ? next : undefined;
        const [revision, stamp] = [result?.revisions[place], result?.stamps?.[place] ?? undefined];
        if (revision !== null) writes.set(write.key, { ...write, revision, stamp });
      }
    }
    return [...writes.values()];
  }

  private async reveal(line: Writing): Promise<Omit<RecordedWrite, 'revision'>[]> {
    const { hideDigest, replaced: values } =
      line.hidden === undefined || this.secrecy === null
        ? { hideDigest: (_key: string, digest: string) => digest, replaced: [] }
        : await openBatch(line.hidden, hasSealed(line), this.secrecy);
    return line.keys.map(({ key, digest, replaced }, at) => {
      const hasDigest = hideDigest && ((other: string) => hideDigest(key, other) === digest);
      if (replaced !== 'sealed') return { key, hasDigest, replaced };
      const value = values[at];
      if (value == null) throw new CorruptDataError(this.file, 0, 'a replaced value is missing', NOT_A_JOURNAL.hint);
      return { key, hasDigest, replaced: { value } };
    });
  }
}

async function hide(intents: readonly Intent[], secrecy: JournalKeys): Promise<Writing> {
  const values = intents.map(({ replaced }) => (replaced !== null && 'value' in replaced ? replaced.value : null));
  const { hidden, hideDigest } = await hideBatch(values, secrecy);
  const keys = intents.map(({ key, digest, replaced }, at) => ({
    key,
    digest: hideDigest(key, digest),
    replaced: values[at] === null ? replaced : ('sealed' as const),
  }));
  return { event: 'writing', keys, hidden };
}

function hasSealed({ keys }: Writing): boolean {
  return keys.some(({ replaced }) => replaced === 'sealed');
}

/** A journal begins with the line that names its cluster. */
function parseLine(value: unknown, byteOffset: number): Line | null {
  const line = LINE.safeParse(value).data;
  if (line === undefined) return null;
  return byteOffset > 0 || line.event === 'kv-restore' ? line : null;
}
