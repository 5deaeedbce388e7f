import { bytesField, varint, varintField } from '../../../formats/protobuf-writer.ts';
import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';
import { isV2 } from '../disk/member-writes.ts';

/** Field numbers. @see etcd v3.6.14, api/etcdserverpb/raft_internal.proto and rpc.proto */
const REQUEST = { txn: 6, compaction: 7 };
const TXN = { compare: 1, success: 2, failure: 3 };
const COMPARE = { createRevision: 5, modRevision: 6 };
const OPERATION = { range: 1, txn: 4 };
const RANGE_REVISION = 4;
const COMPACTION_REVISION = 1;

const MAX_INT64 = 2n ** 63n - 1n;
/** etcd sets no limit, and no client comes near this one. */
const MAX_DEPTH = 1000;

/** Returns the new encoding of the field that the reader is at, or null to keep the field. */
type Rewrite = (field: ProtobufReader) => Buffer | null;

/**
 * Rewrites log entries that a database has not applied yet, so that they have the same effect after its revision was
 * raised from `from` to `to`.
 *
 * Stored keys keep their revisions, and every later write gets one that is higher by `to - from`. That mapping keeps
 * the order of all revisions, so a comparison gives the same result once its operand is mapped too. Pass the entries in
 * log order, because a compaction changes which revisions can still be read.
 */
export class RevisionShift {
  private readonly from: bigint;
  private readonly to: bigint;
  private compacted: bigint;

  /** @param compacted The revision up to which the database was compacted before the bump; -1 for never. */
  constructor({ from, to, compacted }: { from: number; to: number; compacted: number }) {
    this.from = BigInt(from);
    this.to = BigInt(to);
    this.compacted = BigInt(compacted);
  }

  /** The new payload of a command entry; null if it names no revision that changes. */
  rewrite(command: Uint8Array): Buffer | null {
    if (isV2(command, 0, command.length)) return null;
    try {
      return rewriteMessage(new ProtobufReader(command), (field) => {
        if (field.field === REQUEST.txn) return this.txn(field, 0);
        if (field.field !== REQUEST.compaction) return null;
        return inMessage(field, (inner) => inNumber(inner, [COMPACTION_REVISION], (at) => this.compactAt(at)));
      });
    } catch (error) {
      if (error instanceof ProtobufError) return null; // etcd cannot apply it either
      throw error;
    }
  }

  private txn(txn: ProtobufReader, depth: number): Buffer | null {
    if (depth > MAX_DEPTH) throw new ProtobufError('transactions are nested too deep');
    const operation: Rewrite = (field) => {
      if (field.field === OPERATION.txn) return this.txn(field, depth + 1);
      if (field.field !== OPERATION.range) return null;
      return inMessage(field, (inner) => inNumber(inner, [RANGE_REVISION], (at) => this.readAt(at)));
    };
    const comparison: Rewrite = (field) => inNumber(field, Object.values(COMPARE), (at) => this.shifted(at));
    return inMessage(txn, (field) => {
      if (field.field === TXN.compare) return inMessage(field, comparison);
      return field.field === TXN.success || field.field === TXN.failure ? inMessage(field, operation) : null;
    });
  }

  private shifted(revision: bigint): bigint {
    if (revision <= this.from) return revision;
    const raised = revision + this.to - this.from;
    return raised > MAX_INT64 ? MAX_INT64 : raised;
  }

  private compactAt(revision: bigint): bigint {
    if (revision > this.compacted && revision <= this.from) this.compacted = revision;
    return this.shifted(revision);
  }

  /**
   * A read of a compacted revision fails its whole transaction, and the bump compacts all old revisions. A read that
   * would have succeeded is moved to the oldest revision that is left; nobody receives its result.
   */
  private readAt(revision: bigint): bigint {
    const wasReadable = revision > 0n && revision >= this.compacted && revision <= this.from;
    return wasReadable ? this.to : this.shifted(revision);
  }
}

function inNumber(field: ProtobufReader, numbers: readonly number[], map: (value: bigint) => bigint): Buffer | null {
  if (!numbers.includes(field.field)) return null;
  const before = BigInt.asIntN(64, field.bigint);
  const after = map(before);
  return after === before ? null : varintField(field.field, after);
}

function inMessage(field: ProtobufReader, rewrite: Rewrite): Buffer | null {
  const changed = rewriteMessage(field.message, rewrite);
  return changed === null ? null : bytesField(field.field, changed);
}

/** Null if no field of the message changes. */
function rewriteMessage(reader: ProtobufReader, rewrite: Rewrite): Buffer | null {
  const parts: Uint8Array[] = [];
  let isChanged = false;
  while (reader.next()) {
    const changed = rewrite(reader);
    isChanged ||= changed !== null;
    parts.push(...(changed === null ? encodeField(reader) : [changed]));
  }
  return isChanged ? Buffer.concat(parts) : null;
}

function encodeField(reader: ProtobufReader): Uint8Array[] {
  const { field, wire, buffer, from, to } = reader;
  if (wire === WIRE.varint) return [varintField(field, reader.bigint)];
  const length = wire === WIRE.bytes ? [varint(to - from)] : [];
  return [varint(field * 8 + wire), ...length, buffer.subarray(from, to)];
}
