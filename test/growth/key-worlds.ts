// A stand-in for the sources of the commands for keys: a store that numbers its writes as etcd or Consul does.
import type { Key, KeyOperation, KeyRequest, KeyRow } from '../../src/engine/disk/keys.ts';
import type { KeySources, Selection } from '../../src/engine/workflows/keys/key-sources.ts';

export const ALL: Selection = { prefix: '', has: () => true };

interface Row {
  key: Key;
  revision: number;
  value: Uint8Array | null;
  lease: string | null;
}

export class KeyWorld {
  private readonly log: KeyRequest[] = [];
  private readonly rows: Row[] = [];
  private readonly live = new Map<Key, Row>();
  private state: { index: number; rows: KeyRow[] } = { index: 0, rows: [] };
  private revision = 1;

  constructor(private readonly kind: 'etcd' | 'consul' = 'etcd') {}

  get index(): number {
    return this.log.length;
  }

  put(key: Key, value: string, lease: string | null = null): void {
    this.apply([{ kind: 'put', key, value: Buffer.from(value), lease }]);
  }

  /** @param isConditional Whether the request names the revision of each key. */
  apply(operations: KeyOperation[], isConditional = false): void {
    const conditions = (isConditional ? operations : []).flatMap((each) =>
      'key' in each ? { key: each.key, revision: this.live.get(each.key)?.revision ?? 0 } : [],
    );
    this.log.push({ user: null, conditions, onSuccess: operations, onFailure: [], mayFail: false });
    const [count, revision] = [this.rows.length, this.kind === 'etcd' ? this.revision + 1 : this.index];
    for (const operation of operations) {
      if (operation.kind === 'put') {
        const row = { key: operation.key, revision, value: operation.value!, lease: operation.lease ?? null };
        this.rows.push(row);
        this.live.set(row.key, row);
      } else
        for (const { key } of this.findDeleted(operation)) {
          this.rows.push({ key, revision, value: null, lease: null });
          this.live.delete(key);
        }
    }
    if (this.rows.length > count) this.revision = revision;
  }

  /** Takes the state that the sources will hold. */
  snapshot(): void {
    const isLive = (row: Row): boolean => this.live.get(row.key) === row;
    const stored = this.kind === 'etcd' ? this.rows : this.rows.filter(isLive).sort((a, b) => (a.key < b.key ? -1 : 1));
    const rows = stored.map((row) => {
      const { key, revision, value, lease } = row;
      return { key, revision, bytes: 1, isLive: isLive(row), content: () => value && { value, lease } };
    });
    this.state = { index: this.index, rows };
  }

  /** @param first The first entry that the log still holds. */
  sources(first = 1): KeySources {
    const { log, kind, state, index: last } = this;
    const piece = { first, last, source: { label: 'n1' } };
    const stream = {
      pieces: first <= last ? [piece] : [],
      lastKnown: last,
      pieceAt: (index: number) => (first <= index && index <= last ? piece : undefined),
      reachFrom: (index: number) => (index + 1 >= first ? last : index),
      reachBack: (index: number) => Math.min(first, index + 1),
      *entries({ from = 0, to = Infinity }) {
        for (let index = Math.max(first, from); index <= Math.min(last, to); index++) yield { index };
      },
    };
    const rules = {
      isRevisionIndex: kind === 'consul',
      skipsEqualWrites: false,
      objects: null,
      decodeRequests: () => (entry: { index: number }) => log[entry.index - 1],
    };
    const read = (_prefix: Key, visit: (row: KeyRow) => void) => state.rows.forEach((row) => visit(row));
    const states = [{ index: state.index, historyAfter: kind === 'etcd' ? 0 : null, label: 'snapshot', read }];
    const nothing = { members: [], snapshots: [], repository: null, target: null, options: {} };
    return { ...nothing, stream, rules, states, replayRules: { apply: null } } as unknown as KeySources;
  }

  private findDeleted(operation: KeyOperation): Row[] {
    if (operation.kind === 'end-lease') return [...this.live.values()].filter(({ lease }) => lease === operation.lease);
    if (!('end' in operation)) return [this.live.get(operation.key) ?? []].flat();
    return [...this.live.values()].filter(({ key }) => operation.key <= key && key < operation.end!);
  }
}

export const deleteFolder = (folder: string): KeyOperation => ({
  kind: 'delete',
  key: folder,
  end: `${folder.slice(0, -1)}0`,
});

/** Folders of five keys, which are deleted one by one after a snapshot. */
export function deleteFolders(keys: number): KeySources {
  const world = new KeyWorld();
  for (let n = 0; n < keys; n++) world.put(`/app/${Math.floor(n / 5)}/${n % 5}`, 'value');
  world.snapshot();
  for (let n = 0; n < keys / 5; n++) world.apply([deleteFolder(`/app/${n}/`)]);
  return world.sources();
}

/** Random writes, deletes and leases around a snapshot, and a log that may begin anywhere. */
export function makeRandomSources(seed: number): KeySources {
  let state = seed;
  const below = (count: number): number => ((state = Math.imul(state, 1_103_515_245) + 12_345) >>> 8) % count;
  const world = new KeyWorld(below(3) === 0 ? 'consul' : 'etcd');
  const anyKey = (): Key => `/${below(8)}/${below(5)}`;
  function work(count: number): void {
    for (let n = 0; n < count; n++) {
      const choice = below(20);
      if (choice === 0) world.apply([deleteFolder(`/${below(8)}/`)]);
      else if (choice === 1) world.apply([{ kind: 'end-lease', lease: `l${below(3)}` }]);
      else if (choice < 5) world.apply([{ kind: 'delete', key: anyKey() }], below(2) === 0);
      else world.put(anyKey(), `v${below(4)}`, choice < 9 ? `l${below(3)}` : null);
    }
  }
  work(20 + below(40));
  world.snapshot();
  work(below(6));
  return world.sources(Math.max(1, world.index + 1 - below(below(4) === 0 ? 70 : 12)));
}
