import { CorruptDataError } from '../../../errors.ts';
import type { MemberId } from '../../../model/raft.ts';
import type { FileSource } from '../../../system/file-source.ts';
import type { MemberToWrite } from './raft-messages.ts';
import type { ChunkedContent } from './snap-file.ts';

interface Node {
  Path: string;
  CreatedIndex: number;
  ModifiedIndex: number;
  ExpireTime: string;
  Value: string;
  Children: Record<string, Node> | null;
}

const NEVER = '0001-01-01T00:00:00Z';
const STORE_VERSION = 2;

function directory(path: string, children: Record<string, Node>): Node {
  return { Path: path, CreatedIndex: 0, ModifiedIndex: 0, ExpireTime: NEVER, Value: '', Children: children };
}

function leaf(path: string, value: string): Node {
  return { Path: path, CreatedIndex: 1, ModifiedIndex: 1, ExpireTime: NEVER, Value: value, Children: null };
}

/**
 * The v2 store of a cluster of one as a `.snap` file holds it: the member, the removed ids, the cluster version, and no
 * user keys. `WatcherHub` is left out: etcd makes a new one where it is missing, and panics on one whose queue is
 * short.
 * @see etcd v3.5.30, server/etcdserver/api/v2store/store.go (Recovery), membership/storev2.go
 */
export function v2StoreJson(
  member: MemberToWrite,
  removed: readonly MemberId[],
  version: string | null,
  others: readonly MemberToWrite[] = [],
): string {
  const root = directory('/', { '0': clusterNode(member, removed, version, others), '1': directory('/1', {}) });
  return JSON.stringify({ Root: root, CurrentIndex: 1, CurrentVersion: STORE_VERSION });
}

/** The part of the store that is about the cluster, `/0`, as JSON. */
export function v2ClusterJson(member: MemberToWrite, removed: readonly MemberId[], version: string | null): string {
  return JSON.stringify(clusterNode(member, removed, version));
}

function memberNode(member: MemberToWrite): Node {
  const home = `/0/members/${member.id}`;
  const attributes: Record<string, Node> = {
    raftAttributes: leaf(`${home}/raftAttributes`, JSON.stringify({ peerURLs: member.peerUrls })),
  };
  if (member.name !== null) {
    const own = { name: member.name, ...(member.clientUrls.length === 0 ? {} : { clientURLs: member.clientUrls }) };
    attributes['attributes'] = leaf(`${home}/attributes`, JSON.stringify(own));
  }
  return directory(home, attributes);
}

function clusterNode(
  member: MemberToWrite,
  removed: readonly MemberId[],
  version: string | null,
  others: readonly MemberToWrite[] = [],
): Node {
  const cluster: Record<string, Node> = {
    members: directory(
      '/0/members',
      Object.fromEntries([member, ...others].map((each) => [each.id, memberNode(each)])),
    ),
  };
  cluster['removed_members'] = directory(
    '/0/removed_members',
    Object.fromEntries(removed.map((id) => [id, leaf(`/0/removed_members/${id}`, '')])),
  );
  if (version !== null) cluster['version'] = leaf('/0/version', version);
  return directory('/0', cluster);
}

const CLUSTER = 'Root/Children/0';
/** The v2 API keeps application keys in the first path, and users and roles in the second. */
const USED = ['Root/Children/1/Children', 'Root/Children/2/Children'];
const HEAD_BYTES = 64;

/** Whether the v2 store of a `.snap` file holds more than the cluster's own part. */
export function holdsV2Keys(source: FileSource): boolean {
  const store = storeSpan(source);
  const spans = findSpans(source.chunks(store.from, store.to), USED);
  // An empty value is `{}` or `null`.
  return [...spans.values()].some(({ from, to }) => to - from > 'null'.length);
}

/**
 * Streams the v2 store of a `.snap` file with a new part about the cluster. Everything else, including the history for
 * watchers, is copied byte for byte.
 * @throws {CorruptDataError} If the file does not have etcd's structure.
 */
export function replaceClusterPart(source: FileSource, clusterJson: string): ChunkedContent {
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
 * Locates the v2 store: snappb.snapshot {1 V crc, 2 L data} wraps raftpb.Snapshot {1 L data, ...}. etcd writes fields
 * in order, so both headers are in the first bytes.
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
  if (!(at + bytes <= source.size)) throw new CorruptDataError(source.name, 0, 'does not begin like an etcd snapshot');
  return { from: at, to: at + bytes };
}

/** The byte range `[from, to)` of a value. */
export interface Span {
  from: number;
  to: number;
}

const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a];
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = [0x7b, 0x7d, 0x5b, 0x5d];
/** Deeper than any path that is looked up. */
const MAX_DEPTH = 8;
const MAX_KEY_BYTES = 200;

/**
 * Finds values by their key path (`Root/Children/0`) in a JSON document of any size, in one pass and constant memory.
 * The document must be well-formed, and the keys on a path must not need escapes. Missing paths are left out.
 */
export function findSpans(chunks: Iterable<Uint8Array>, paths: readonly string[]): Map<string, Span> {
  const wanted = new Set(paths);
  const found = new Map<string, Span>();
  /** For each depth: the last key that was read, and the path of a wanted value that is still open. */
  const keys: string[] = [];
  const open: (string | null)[] = [];
  const isObject: boolean[] = [];
  let [depth, offset] = [0, 0];
  let [inText, isEscaped, isKey] = [false, false, false];
  let text: number[] = [];
  const begin = (at: number): void => {
    const path = keys.slice(1, depth + 1).join('/');
    if (!wanted.has(path) || !isObject.slice(1, depth + 1).every(Boolean)) return;
    open[depth] = path;
    found.set(path, { from: at, to: -1 });
  };
  const close = (at: number): void => {
    const path = open[depth];
    if (path != null) found.set(path, { from: (found.get(path) as Span).from, to: at });
    open[depth] = null;
  };
  const descend = (bracket: number): void => {
    depth++;
    if (depth > MAX_DEPTH) return;
    isObject[depth] = bracket === OPEN_OBJECT;
    open[depth] = null;
  };
  const ascend = (at: number): void => {
    if (depth <= MAX_DEPTH) close(at);
    depth--;
  };
  for (const chunk of chunks) {
    for (let i = 0; i < chunk.length; i++) {
      const byte = chunk[i] as number;
      if (inText) {
        if (isEscaped) isEscaped = false;
        else if (byte === BACKSLASH) isEscaped = true;
        else if (byte === QUOTE) {
          inText = false;
          if (isKey) keys[depth] = Buffer.from(text).toString();
        } else if (isKey && text.length < MAX_KEY_BYTES) text.push(byte);
        continue;
      }
      if (byte === QUOTE) {
        inText = true;
        // Any string in an object may be a key until a colon is seen. A string value ends at the next comma or brace.
        isKey = depth <= MAX_DEPTH && isObject[depth] === true;
        if (isKey) text = [];
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) descend(byte);
      else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) ascend(offset + i);
      else if (depth > MAX_DEPTH) continue;
      else if (byte === COMMA) close(offset + i);
      else if (byte === COLON) begin(offset + i + 1);
    }
    offset += chunk.length;
  }
  return found;
}
