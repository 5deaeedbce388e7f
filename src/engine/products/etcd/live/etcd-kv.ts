import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { ReadOptions } from '../../../model/calls.ts';
import type {
  ConditionalChange,
  KvAttributes,
  KvExpectation,
  KvFound,
  KvHeld,
  KvRead,
  KvSwapped,
  KvWatchOptions,
  KvWritten,
} from '../../../model/kv.ts';
import type { KeyValue, PutResponse } from '../generated/raft_inspector/etcd/v3/etcd.ts';
import type { CallOptions, KvAccess, KvPut } from '../../../live/cluster.ts';
import { METHODS, type EtcdMethod } from './methods.ts';

/** Calls a voter that answers. */
type AnyCall = <Request, Response>(
  what: string,
  method: EtcdMethod<Request, Response>,
  request: Request,
  options: CallOptions,
) => Promise<Response>;

const NONE = new Uint8Array();
/** A read of one key, linearizable. */
const ONE = { rangeEnd: NONE, limit: 1, revision: 0, serializable: false, keysOnly: false, countOnly: false };
const NO_OPERATION = { range: undefined, put: undefined, deleteRange: undefined };
const EQUAL = 0;
const TARGET = { modRevision: 2, value: 3 };

/** Reads and writes keys of an etcd cluster. Reads are linearizable, or served from the member's own state. */
export class EtcdKv implements KvAccess {
  constructor(private readonly call: AnyCall) {}

  async put(key: Uint8Array, value: Uint8Array, options: CallOptions): Promise<KvPut> {
    const put = (prevKv: boolean): Promise<PutResponse> =>
      this.call('put', METHODS.put, { key, value, lease: 0, prevKv }, options);
    try {
      const { header, prevKv } = await put(true);
      return { revision: header?.revision ?? 0, existed: prevKv !== undefined };
    } catch (error) {
      // A user who may write and not read is refused before anything happens.
      if (!(error instanceof RefusedError) || error.rule !== 'not-authorized') throw error;
      const { header } = await put(false);
      return { revision: header?.revision ?? 0, existed: null };
    }
  }

  async get(key: Uint8Array, { level, ...options }: ReadOptions): Promise<KvRead & KvAttributes> {
    if (level.kind === 'follower')
      throw new UsageError('etcd cannot limit how stale an answer is', 'Use --consistency linearizable or stale');
    const serializable = level.kind === 'stale';
    const { header, kvs } = await this.call(
      `get (${level.kind})`,
      METHODS.range,
      { ...ONE, key, serializable },
      options,
    );
    return { ...heldIn(kvs), index: header?.revision ?? 0, leaderContactMs: null };
  }

  /** A range would also cover the keys in between, which may be large, or not allowed to this user. */
  async getMany(keys: readonly Uint8Array[], options: CallOptions): Promise<KvHeld[]> {
    const success = keys.map((key) => ({ ...NO_OPERATION, range: { ...ONE, key } }));
    const { responses } = await this.call('get', METHODS.readTxn, { compare: [], success, failure: [] }, options);
    const ranges = responses.flatMap(({ range }) => range ?? []);
    if (ranges.length !== keys.length) throw new UnreachableError('get: the answer lacks some keys', 'Run it again');
    return ranges.map(({ kvs }) => heldIn(kvs));
  }

  async delete(key: Uint8Array, options: CallOptions): Promise<KvWritten> {
    const { header, deleted } = await this.call(
      'delete',
      METHODS.deleteRange,
      { key, rangeEnd: NONE, prevKv: false },
      options,
    );
    return { revision: header?.revision ?? 0, existed: deleted > 0 };
  }

  async cas(key: Uint8Array, expected: KvExpectation, value: Uint8Array, options: CallOptions): Promise<KvSwapped> {
    const compare = {
      key,
      result: EQUAL,
      target: expected.kind === 'value' ? TARGET.value : TARGET.modRevision,
      // A key that does not exist has revision 0.
      modRevision: expected.kind === 'revision' ? expected.revision : 0,
      value: expected.kind === 'value' ? expected.value : NONE,
    };
    const put = { key, value, lease: 0, prevKv: false };
    const request = {
      compare: [compare],
      success: [{ ...NO_OPERATION, put }],
      failure: [{ ...NO_OPERATION, range: { ...ONE, key } }],
    };
    const { header, succeeded, responses } = await this.call('cas', METHODS.txn, request, options);
    if (succeeded) return { swapped: true, revision: header?.revision ?? 0 };
    return { swapped: false, found: foundIn(responses[0]?.range?.kvs) };
  }

  /** Tries one transaction, so that a controller sees an object and its dependants together. A conflict halves it. */
  async changeIf(changes: readonly ConditionalChange[], options: CallOptions): Promise<(number | null)[]> {
    const request = {
      compare: changes.map(({ key, revision }) => ({
        key,
        result: EQUAL,
        target: TARGET.modRevision,
        modRevision: revision,
        value: NONE,
      })),
      success: changes.map(({ key, value, keepsLease }) =>
        value === null
          ? { ...NO_OPERATION, deleteRange: { key, rangeEnd: NONE, prevKv: false } }
          : { ...NO_OPERATION, put: { key, value, lease: 0, prevKv: false, ignoreLease: keepsLease } },
      ),
      failure: [],
    };
    const { header, succeeded } = await this.call('txn', METHODS.txn, request, options);
    if (succeeded || changes.length === 1) return changes.map(() => (succeeded ? (header?.revision ?? 0) : null));
    const half = changes.length >> 1;
    const first = await this.changeIf(changes.slice(0, half), options);
    return [...first, ...(await this.changeIf(changes.slice(half), options))];
  }

  watch(_options: KvWatchOptions): AsyncIterable<never> {
    throw new UsageError('kv watch does not work with etcd', 'Watch with its own tool: etcdctl watch <key>');
  }
}

function heldIn(kvs: readonly KeyValue[]): KvHeld {
  return { found: foundIn(kvs), ...(Number(kvs[0]?.lease ?? 0) !== 0 && { isLeased: true }) };
}

function foundIn([found]: readonly KeyValue[] = []): KvFound | null {
  return found === undefined ? null : { value: found.value, revision: found.modRevision };
}
