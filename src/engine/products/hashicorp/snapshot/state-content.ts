import { JsonPartCounter } from './json-parts.ts';
import { RecordCounter } from './record-counter.ts';
import type { RecordSink, ContentDepth } from '../../../disk/snapshots/reader.ts';
import { UsageCounter } from '../../../disk/snapshots/usage.ts';
import { RecordUsage } from './usage.ts';
import { StorageEntryCounter } from './vault-entries.ts';
import { JsonTrial, RecordTrial } from './trial-restore.ts';
import type { StateContent, PartCounter } from './part-counter.ts';

const OPAQUE: StateContent = { kind: 'opaque', parts: [], lastIndex: null, formatVersion: null, problem: null };
/** Consul's state always begins with a msgpack map that holds the index of its last write. */
export const CONSUL_HEADER = Buffer.from('\x81\xa9LastIndex', 'latin1');
/** Nomad's header is an empty msgpack map. */
export const NOMAD_HEADER = 0x80;
const DECIDING_BYTES = 16;

/** Counts a state.bin of Consul, Nomad, Vault or JSON, chosen by its first bytes. Anything else is opaque. */
export class StateCounter implements PartCounter {
  private head = Buffer.alloc(0);
  private counter: PartCounter | null = null;

  constructor(
    private readonly depth: ContentDepth = 'count',
    private readonly records?: RecordSink,
    private readonly countsUsage = false,
  ) {}

  write(chunk: Uint8Array): void {
    if (this.counter !== null) return this.counter.write(chunk);
    this.head = Buffer.concat([this.head, chunk]);
    if (this.head.length >= DECIDING_BYTES) this.decide();
  }

  end(): StateContent {
    if (this.head.length === 0) return { ...OPAQUE, problem: { byteOffset: 0, message: 'is empty' } };
    if (this.counter === null) this.decide();
    const content = this.counter?.end() ?? OPAQUE;
    // Nomad and Vault have no magic number, so a state that does not parse to its end belongs to another program.
    const isGuess = content.kind === 'nomad' || content.kind === 'vault';
    return isGuess && content.problem !== null ? OPAQUE : content;
  }

  private decide(): void {
    this.counter = counterFor(this.head, this.depth, this.records, this.countsUsage ? new UsageCounter() : undefined);
    this.counter.write(this.head);
  }
}

function counterFor(head: Buffer, depth: ContentDepth, records?: RecordSink, usage?: UsageCounter): PartCounter {
  const restores = depth === 'restore';
  const countRecords = (product: 'consul' | 'nomad'): PartCounter =>
    new RecordCounter(product, restores ? new RecordTrial(records) : null, usage && new RecordUsage(product, usage));
  if (head.subarray(0, CONSUL_HEADER.length).equals(CONSUL_HEADER)) return countRecords('consul');
  if (head[0] === NOMAD_HEADER) return countRecords('nomad');
  if (head.toString('latin1').trimStart().startsWith('{'))
    return new JsonPartCounter(restores ? new JsonTrial(records) : null);
  return new StorageEntryCounter(records, usage);
}
