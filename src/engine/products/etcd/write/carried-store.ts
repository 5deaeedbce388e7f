import { CorruptDataError } from '../../../errors.ts';
import type { FileSource } from '../../../system/file-source.ts';
import { findSpans, type Span } from './json-spans.ts';
import type { LongBytes } from './snap-file.ts';

const CLUSTER = 'Root/Children/0';
/** Keys of users, and users and roles, of the v2 API. */
const USED = ['Root/Children/1/Children', 'Root/Children/2/Children'];
const HEAD_BYTES = 64;

/** Whether the v2 store of a `.snap` file holds more than the cluster's own part. */
export function holdsV2Keys(source: FileSource): boolean {
  const store = storeSpan(source);
  const spans = findSpans(source.chunks(store.from, store.to), USED);
  // Shorter is `{}` or `null`.
  return [...spans.values()].some(({ from, to }) => to - from > 'null'.length);
}

/**
 * The v2 store of a `.snap` file with another part about the cluster; all else, the history that watchers ask for
 * included, is taken over byte by byte, whatever its size.
 * @throws {CorruptDataError} When the file is not built as etcd builds it.
 */
export function carriedStore(source: FileSource, clusterJson: string): LongBytes {
  const store = storeSpan(source);
  const cluster = findSpans(source.chunks(store.from, store.to), [CLUSTER]).get(CLUSTER);
  if (cluster === undefined || cluster.to < 0)
    throw new CorruptDataError(source.name, store.from, 'its v2 store has no part about the cluster');
  const own = Buffer.from(clusterJson);
  const [from, to] = [store.from + cluster.from, store.from + cluster.to];
  return {
    bytes: from - store.from + own.length + store.to - to,
    *chunks() {
      yield* source.chunks(store.from, from);
      yield own;
      yield* source.chunks(to, store.to);
    },
  };
}

/**
 * snappb.snapshot {1 V crc, 2 L data} around raftpb.Snapshot {1 L data, ...}: etcd writes fields in order, so all
 * stands in the first bytes.
 */
function storeSpan(source: FileSource): Span {
  const head = source.read(0, Math.min(HEAD_BYTES, source.size));
  let at = 0;
  const number = (): number => {
    let value = 0;
    for (let scale = 1; at < head.length; scale *= 128) {
      const byte = head[at++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  };
  const expect = (tag: number): number => (number() === tag ? number() : Number.NaN);
  expect(0x08);
  expect(0x12);
  const bytes = expect(0x0a);
  if (!(at + bytes <= source.size)) throw new CorruptDataError(source.name, 0, 'begins like no snapshot of etcd');
  return { from: at, to: at + bytes };
}
