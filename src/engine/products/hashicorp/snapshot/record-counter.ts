import { decode } from '@msgpack/msgpack';
import { MAX_TRIAL_BYTES, type RecordTrial } from './trial-restore.ts';
import { KEY_RECORDS, NomadKeys } from './nomad-keys.ts';
import type { Part, PartCounter, StateContent } from './part-counter.ts';
import type { RecordUsage } from './usage.ts';
import { CONSUL_TYPES } from '../disk/commands.ts';

/** A header is a map of one or two fields; more than this is not one. */
const MAX_HEADER_BYTES = 1024;

/**
 * Counts the records of Consul's and Nomad's state.bin (consul agent/consul/fsm/snapshot.go, nomad nomad/fsm.go):
 *
 *     header: one msgpack map | type: 1 byte | body: one msgpack value | type | body | ... until the end
 *
 * A record's size is what was read since the one before it ended, so the first includes the header, as in
 * `consul snapshot inspect`.
 */
export class RecordCounter implements PartCounter {
  private readonly skipper = new MsgpackSkipper();
  private readonly byType = new Map<number, { count: number; bytes: number }>();
  private readonly header: number[] = [];
  private phase: 'header' | 'type' | 'body' = 'header';
  private type = 0;
  private offset = 0;
  private recordStart = 0;
  private problem: StateContent['problem'] = null;

  private readonly keys = new NomadKeys();
  private isKey = false;
  private isNamed = false;
  /** The present record, kept only for a trial restore, if it describes a key, or if it is counted by its name. */
  private body: Uint8Array[] = [];

  constructor(
    private readonly product: 'consul' | 'nomad',
    private readonly trial: RecordTrial | null = null,
    private readonly usage?: RecordUsage,
  ) {
    this.skipper.begin();
  }

  write(bytes: Uint8Array): void {
    // A part of a plain array is made several times faster than a part of a Buffer.
    const chunk = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = 0;
    while (at < chunk.length && this.problem === null) {
      if (this.phase === 'type') {
        this.type = chunk[at++] as number;
        this.isKey = this.product === 'nomad' && KEY_RECORDS.has(NOMAD[this.type] ?? '');
        this.isNamed = this.usage?.needsBody(recordTypeName(this.product, this.type)) === true;
        this.phase = 'body';
        this.skipper.begin();
        continue;
      }
      const next = this.skipper.take(chunk, at);
      if (next < 0) {
        this.problem = { byteOffset: this.recordStart, message: 'holds a byte that begins no msgpack value' };
        break;
      }
      if (this.phase === 'header') this.keepHeader(chunk.subarray(at, next));
      else if (this.trial !== null || this.isKey || this.isNamed) this.keepBody(chunk.subarray(at, next));
      at = next;
      if (this.skipper.done) this.finish(this.offset + at);
    }
    this.offset += chunk.length;
  }

  end(): StateContent {
    if (this.problem === null && this.phase !== 'type') {
      const what = this.phase === 'header' ? 'its header' : `a ${recordTypeName(this.product, this.type)} record`;
      this.problem = { byteOffset: this.recordStart, message: `ends inside ${what}` };
    }
    const parts: Part[] = [...this.byType].map(([type, sum]) => ({ type: recordTypeName(this.product, type), ...sum }));
    parts.sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0) || a.type.localeCompare(b.type));
    const content: StateContent = {
      kind: this.product,
      parts,
      lastIndex: this.lastIndex(),
      formatVersion: null,
      problem: this.problem,
      needs: this.keys.needs(),
      ...(this.usage && { usage: this.usage.counter.end() }),
    };
    return this.trial === null ? content : { ...content, trial: this.trial.end(content) };
  }

  private finish(end: number): void {
    if (this.phase === 'body') {
      const sum = this.byType.get(this.type) ?? { count: 0, bytes: 0 };
      sum.count++;
      sum.bytes += end - this.recordStart;
      this.byType.set(this.type, sum);
      if (this.isKey) this.keys.read(Buffer.concat(this.body));
      if (this.isNamed)
        this.usage?.add(recordTypeName(this.product, this.type), this.wholeBody(), end - this.recordStart);
      if (this.trial !== null) this.tryRecord(this.trial, end - this.recordStart);
      this.body = [];
      this.recordStart = end;
    }
    this.phase = 'type';
  }

  private keepBody(bytes: Uint8Array): void {
    const total = this.offset - this.recordStart;
    if (total > MAX_TRIAL_BYTES) this.body = [];
    // The last piece is used before the chunk can change.
    else this.body.push(this.skipper.done ? bytes : bytes.slice());
  }

  private tryRecord(trial: RecordTrial, bytes: number): void {
    const name = recordTypeName(this.product, this.type);
    if (bytes > MAX_TRIAL_BYTES) trial.tooLarge(name, bytes);
    else trial.record(name, this.wholeBody());
  }

  private wholeBody(): Uint8Array {
    return this.body.length === 1 ? (this.body[0] as Uint8Array) : Buffer.concat(this.body);
  }

  private keepHeader(bytes: Uint8Array): void {
    if (this.header.length + bytes.length > MAX_HEADER_BYTES) {
      this.problem = { byteOffset: 0, message: `has a header of more than ${MAX_HEADER_BYTES} bytes` };
    } else this.header.push(...bytes);
  }

  private lastIndex(): number | null {
    try {
      const header = decode(Uint8Array.from(this.header), { useBigInt64: true }) as { LastIndex?: unknown };
      const index = Number(header.LastIndex);
      return Number.isSafeInteger(index) && index >= 0 ? index : null;
    } catch {
      return null; // a broken header has already been reported
    }
  }
}

/** Names of Nomad's snapshot record types, by number (nomad nomad/fsm.go, `SnapshotType`, 2.0). */
const NOMAD = [
  'Node',
  'Job',
  'Index',
  'Eval',
  'Alloc',
  'TimeTable',
  'PeriodicLaunch',
  'JobSummary',
  'VaultAccessor',
  'JobVersion',
  'Deployment',
  'ACLPolicy',
  'ACLToken',
  'SchedulerConfig',
  'ClusterMetadata',
  'ServiceIdentityTokenAccessor',
  'ScalingPolicy',
  'CSIPlugin',
  'CSIVolume',
  'ScalingEvents',
  'EventSink',
  'ServiceRegistration',
  'Variables',
  'VariablesQuota',
  'RootKeyMeta',
  'ACLRole',
  'ACLAuthMethod',
  'ACLBindingRule',
  'NodePool',
  'JobSubmission',
  'WrappedRootKeys',
  'HostVolumeSnapshot',
];

function recordTypeName(product: 'consul' | 'nomad', type: number): string {
  if (product === 'nomad' && type === 64) return 'Namespace';
  return (product === 'consul' ? CONSUL_TYPES : NOMAD)[type] ?? `Unknown(${type})`;
}

/**
 * Skips MessagePack values that arrive in pieces, without building them. It only counts the values that are still to
 * come, so neither nesting nor a huge length costs any memory (msgpack spec, `format` table).
 */
class MsgpackSkipper {
  /** The number of values that are still needed to complete the current one. */
  private owed = 0;
  /** Payload bytes of the present value still to come. */
  private payload = 0;
  /** Bytes of a length field still to come, what it says so far, and what it measures. */
  private lengthBytes = 0;
  private length = 0;
  private measures: 'bytes' | 'ext' | 'array' | 'map' = 'bytes';

  /** Begins one value. */
  begin(): void {
    this.owed = 1;
  }

  get done(): boolean {
    return this.owed === 0;
  }

  /** Consumes bytes from `at` until the value or the chunk ends. Returns where it stopped, or -1 on an invalid byte. */
  take(chunk: Uint8Array, at: number): number {
    while (at < chunk.length && this.owed > 0) {
      if (this.payload > 0) {
        const taken = Math.min(this.payload, chunk.length - at);
        this.payload -= taken;
        at += taken;
        if (this.payload === 0) this.owed--;
      } else if (this.lengthBytes > 0) {
        this.length = this.length * 256 + (chunk[at++] as number);
        if (--this.lengthBytes === 0) this.applyLength();
      } else if (!this.tag(chunk[at++] as number)) return -1;
    }
    return at;
  }

  private tag(tag: number): boolean {
    if (tag <= 0x7f || tag >= 0xe0 || tag === 0xc0 || tag === 0xc2 || tag === 0xc3) this.owed--;
    else if (tag <= 0x8f) this.owed += 2 * (tag & 0x0f) - 1;
    else if (tag <= 0x9f) this.owed += (tag & 0x0f) - 1;
    else if (tag <= 0xbf) this.skip(tag & 0x1f);
    else if (tag === 0xc1) return false;
    else if (tag <= 0xc6) this.expect('bytes', 1 << (tag - 0xc4));
    else if (tag <= 0xc9) this.expect('ext', 1 << (tag - 0xc7));
    else if (tag === 0xca) this.skip(4);
    else if (tag === 0xcb) this.skip(8);
    else if (tag <= 0xcf) this.skip(1 << (tag - 0xcc));
    else if (tag <= 0xd3) this.skip(1 << (tag - 0xd0));
    else if (tag <= 0xd8) this.skip(1 + (1 << (tag - 0xd4)));
    else if (tag <= 0xdb) this.expect('bytes', 1 << (tag - 0xd9));
    else this.expect(tag <= 0xdd ? 'array' : 'map', tag % 2 === 0 ? 2 : 4);
    return true;
  }

  private expect(measures: MsgpackSkipper['measures'], lengthBytes: number): void {
    this.measures = measures;
    this.lengthBytes = lengthBytes;
    this.length = 0;
  }

  private applyLength(): void {
    if (this.measures === 'array') this.owed += this.length - 1;
    else if (this.measures === 'map') this.owed += 2 * this.length - 1;
    else this.skip(this.measures === 'ext' ? this.length + 1 : this.length);
  }

  private skip(bytes: number): void {
    this.payload = bytes;
    if (bytes === 0) this.owed--;
  }
}
