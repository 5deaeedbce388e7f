import { UsageError } from '../../errors.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { DecodedEntry, EntryDecoder, LogEntry } from '../../model/reading.ts';
import { STORES, storeNamed } from '../../products/index.ts';
import { runSync } from '../../system/process.ts';
import { tryParseJson } from '../../model/is-record.ts';

type Decodable = Pick<MemberReport, 'store' | 'software' | 'machine'>;

const COMMAND_MS = 5000;
const MAX_ANSWER_BYTES = 64 * 1024;
const VALUE_MS = 60_000;
const MAX_VALUE_BYTES = 64 << 20;
const FIELD_CHARS = 4096;

/**
 * Runs a program without a shell to decode each entry. The program gets the entry's bytes on stdin, and its index, term
 * and kind in RAFT_INDEX, RAFT_TERM and RAFT_KIND. It prints one line of JSON: `{op, key?, valueBytes?, detail?}`. If
 * it fails, takes more than five seconds or prints more than 64 KB, the entry is shown as undecodable.
 * @throws {UsageError} When the command is empty.
 */
export function commandDecoder(command: string, hint = 'Name a program'): EntryDecoder {
  const [program, ...args] = command.trim().split(/\s+/);
  if (program === undefined || program === '') throw new UsageError('--decode needs a name or a command', hint);
  return (entry) => {
    const env = {
      ...process.env,
      RAFT_INDEX: String(entry.index),
      RAFT_TERM: String(entry.term),
      RAFT_KIND: entry.kind,
    };
    const done = runSync(program, args, {
      input: entry.data,
      env,
      timeoutMs: COMMAND_MS,
      maxBytes: MAX_ANSWER_BYTES,
      ignoresStderr: true,
    });
    if (done.startError?.code === 'ENOENT')
      throw new UsageError(`--decode: there is no program called ${program}`, hint);
    const wasStopped = done.startError !== null || done.exceeded !== null;
    if (done.code !== 0)
      return undecoded(entry, wasStopped ? 'the decoder was stopped' : `the decoder ended with ${done.code}`);
    return parseDecoderOutput(entry, done.stdout);
  };
}

/** Passes a value through a program, which is run without a shell. @throws {UsageError} If it fails. */
export function decodeValue(command: string, value: Uint8Array): Buffer {
  const [program = '', ...args] = command.trim().split(/\s+/);
  if (program === '') throw new UsageError('--decode needs a command', 'Name a program');
  const { code, stdout, stderr, startError } = runSync(program, args, {
    input: value,
    timeoutMs: VALUE_MS,
    maxBytes: MAX_VALUE_BYTES,
  });
  if (code === 0) return Buffer.from(stdout);
  const problem = startError?.code ?? (stderr.trim().slice(0, 300) || `exit ${code}`);
  throw new UsageError(`--decode: ${program} failed (${problem})`, 'Name a program that reads stdin and prints text');
}

function parseDecoderOutput(entry: LogEntry, text: string): DecodedEntry {
  const raw = tryParseJson(text.split('\n')[0] ?? '');
  if (raw === undefined) return undecoded(entry, 'the decoder printed no JSON');
  const { op, key, valueBytes, detail } = (raw ?? {}) as Record<string, unknown>;
  if (typeof op !== 'string') return undecoded(entry, 'the decoder named no op');
  return {
    op: op.slice(0, FIELD_CHARS),
    key: typeof key === 'string' ? key.slice(0, FIELD_CHARS) : null,
    valueBytes: typeof valueBytes === 'number' && Number.isSafeInteger(valueBytes) ? valueBytes : null,
    detail: typeof detail === 'string' ? detail.slice(0, FIELD_CHARS) : '',
  };
}

function undecoded(entry: LogEntry, detail: string): DecodedEntry {
  return { op: entry.kind, key: null, valueBytes: null, detail, undecodable: true };
}

/**
 * Returns the decoder that was requested by name or as a command, or else the default for the member's store.
 * @throws {UsageError} When the name is neither built in nor a program.
 */
export async function decoderFor(report: Decodable, asked?: string): Promise<EntryDecoder> {
  const decode =
    asked === undefined
      ? (await storeNamed(report.store).reading.loadDecoders()).forMember(report)
      : await namedDecoder(asked);
  return (entry) =>
    entry.lockedBy === undefined
      ? decode(entry)
      : { op: 'encrypted', key: null, valueBytes: null, detail: `key ${entry.lockedBy}` };
}

async function namedDecoder(name: string): Promise<EntryDecoder> {
  const all = await Promise.all(STORES.map(({ reading }) => reading.loadDecoders()));
  const builtIn = new Map(all.flatMap(({ byName }) => Object.entries(byName)));
  return builtIn.get(name) ?? commandDecoder(name, `Built in: ${[...builtIn.keys()].join(', ')}`);
}
