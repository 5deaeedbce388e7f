import { Decoder } from '@msgpack/msgpack';
import { anyKey } from '../../../formats/msgpack-keys.ts';
import type { RecordSink } from '../../../disk/snapshots/reader.ts';
import { type TrialResult, type StateContent, countRecords } from './part-counter.ts';
import { isRecord } from '../../../model/is-record.ts';

/** The most bytes of one record or one JSON state that are decoded. Larger ones are only counted. */
export const MAX_TRIAL_BYTES = 64 << 20;

/** Decodes every record the way a restore would, and recounts; one record in memory at a time. */
export class RecordTrial {
  private count = 0;
  private highest = 0n;
  private problem: string | null = null;

  private readonly decoder: Decoder;

  constructor(private readonly records?: RecordSink) {
    // These servers store binary values as strings. Only the name of a record needs any of them as text.
    this.decoder = new Decoder({
      useBigInt64: true,
      maxStrLength: MAX_TRIAL_BYTES,
      maxBinLength: MAX_TRIAL_BYTES,
      keyDecoder: anyKey,
      rawStrings: records === undefined,
    });
  }

  /** `body` is valid only during the call. */
  record(name: string, body: Uint8Array): void {
    if (this.problem !== null) return;
    try {
      const value = this.decoder.decode(body);
      this.count++;
      this.records?.put(name, recordName(name, value), Buffer.from(body));
      const index = (value as { ModifyIndex?: unknown } | null)?.ModifyIndex;
      const isIndex = typeof index === 'bigint' || (typeof index === 'number' && Number.isSafeInteger(index));
      if (isIndex && index > this.highest) this.highest = BigInt(index);
    } catch (error) {
      this.problem = `${name} record ${this.count + 1} cannot be decoded (${(error as Error).message})`;
    }
  }

  tooLarge(name: string, bytes: number): void {
    this.problem ??= `a ${name} record has ${bytes} bytes, more than a trial holds (${MAX_TRIAL_BYTES})`;
  }

  end(content: StateContent): TrialResult {
    if (this.problem !== null) return { ok: false, detail: this.problem };
    const counted = countRecords(content);
    if (content.problem !== null || counted !== this.count)
      return { ok: false, detail: `${this.count} records decoded, ${counted} counted` };
    return {
      ok: true,
      detail: `${this.count} records decoded and recounted, the newest of index ${this.highest}`,
      newestIndex: this.highest,
    };
  }
}

/** Parses the whole state and compares what it holds with what was counted as it streamed by. */
export class JsonTrial {
  private held: Uint8Array[] = [];
  private bytes = 0;

  constructor(private readonly records?: RecordSink) {}

  write(chunk: Uint8Array): void {
    this.bytes += chunk.length;
    if (this.bytes > MAX_TRIAL_BYTES) this.held = [];
    else this.held.push(Buffer.from(chunk));
  }

  end(content: StateContent): TrialResult {
    if (this.bytes > MAX_TRIAL_BYTES)
      return { ok: null, detail: `the state has ${this.bytes} bytes, more than a trial holds; it was counted only` };
    let parts: Map<string, number>;
    try {
      const state: unknown = JSON.parse(Buffer.concat(this.held).toString('utf8'));
      parts = countedParts(state);
      if (this.records !== undefined) emitParts(state, this.records);
    } catch (error) {
      return { ok: false, detail: `the state cannot be parsed (${(error as Error).message.slice(0, 120)})` };
    }
    const wrong = content.parts.find((part) => parts.get(part.type) !== part.count);
    if (wrong !== undefined || parts.size !== content.parts.length) {
      return {
        ok: false,
        detail: `part ${JSON.stringify(wrong?.type ?? '?')} counts differently when it is parsed: a key stands twice`,
      };
    }
    const counts = [...parts].map(([name, count]) => `${count} ${name}`).join(', ');
    return { ok: true, detail: `${parts.size} parts rebuilt: ${counts.slice(0, 300)}` };
  }
}

/** Each member of a top-level part is a record, and so is a part without members. */
function emitParts(state: unknown, records: RecordSink): void {
  if (typeof state !== 'object' || state === null) return;
  for (const [part, members] of Object.entries(state)) {
    const isGroup = typeof members === 'object' && members !== null;
    for (const [key, value] of isGroup ? Object.entries(members) : [['', members] as const])
      records.put(part, key, Buffer.from(JSON.stringify(value)));
  }
}

function countedParts(state: unknown): Map<string, number> {
  if (!isRecord(state)) return new Map();
  const sizeOf = (value: unknown) =>
    Array.isArray(value) ? value.length : isRecord(value) ? Object.keys(value).length : 1;
  return new Map(Object.entries(state).map(([name, value]) => [name, sizeOf(value)]));
}

/** The fields that identify a record of Consul or Nomad. The first one that is present is used. */
const IDENTITIES = ['Key', 'AccessorID', 'ID', 'CheckID', 'Name', 'Node', 'Address', 'Kind'];

/** A name for a record that stays the same when its content changes. */
export function recordName(type: string, record: unknown): string {
  const fields = asFields(record);
  // A node, or a service or a check on it: all three are `Register`.
  if (type === 'Register') {
    const on = nonEmptyText(asFields(fields['Service'])['ID']) ?? nonEmptyText(asFields(fields['Check'])['CheckID']);
    return [nonEmptyText(fields['Node']) ?? '', ...(on === null ? [] : [on])].join('/');
  }
  const entry = asFields(fields['Entry']);
  if (nonEmptyText(entry['Name']) !== null) return [nonEmptyText(entry['Kind']), nonEmptyText(entry['Name'])].join('/');
  const own = IDENTITIES.map((name) => nonEmptyText(fields[name])).find((text) => text !== null) ?? '';
  const space = nonEmptyText(fields['Namespace']);
  return space === null || space === 'default' ? own : `${space}/${own}`;
}

function asFields(value: unknown): Record<string, unknown> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function nonEmptyText(value: unknown): string | null {
  return typeof value === 'string' && value !== '' ? value : null;
}
