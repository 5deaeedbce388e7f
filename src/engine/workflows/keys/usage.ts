import type { Key, KeyRow, KeyRules } from '../../disk/keys.ts';

/** Further groups are counted under the prefix itself, so that memory does not grow with the keys. */
const MAX_GROUPS = 100_000;

export interface Amounts {
  keys: number;
  bytes: number;
  /** Old versions and deletions, which a compaction removes. */
  historyVersions: number;
  historyBytes: number;
}

export interface KeyGroup extends Amounts {
  readonly name: Key;
}

/** What fills a database. Each list has the largest group first. */
export interface KeyUsage {
  readonly total: Amounts;
  readonly prefixes: readonly KeyGroup[];
  /** These two are empty unless the keys are those of Kubernetes. */
  readonly resources: readonly KeyGroup[];
  readonly namespaces: readonly KeyGroup[];
}

export class UsageCounter {
  private readonly total = emptyGroup('');
  private readonly prefixes = new Map<Key, KeyGroup>();
  private readonly resources = new Map<Key, KeyGroup>();
  private readonly namespaces = new Map<Key, KeyGroup>();
  /** The groups of the keys in each folder. Finding them for every key would take longer than reading it. */
  private readonly byFolder = new Map<Key, KeyGroup[]>();

  constructor(
    private readonly rules: KeyRules,
    private readonly prefix: Key,
    private readonly depth = 1,
  ) {}

  add({ key, bytes, isLive }: Pick<KeyRow, 'key' | 'bytes' | 'isLive'>): void {
    const folder = key.slice(0, key.lastIndexOf('/') + 1);
    for (const group of this.byFolder.get(folder) ?? this.findGroups(key, folder)) {
      if (isLive) {
        group.keys++;
        group.bytes += bytes;
      } else {
        group.historyVersions++;
        group.historyBytes += bytes;
      }
    }
  }

  finish(): KeyUsage {
    const sorted = (groups: Map<Key, KeyGroup>): KeyGroup[] =>
      [...groups.values()].sort((a, b) => b.bytes + b.historyBytes - a.bytes - a.historyBytes);
    const { name: _, ...total } = this.total;
    return {
      total,
      prefixes: sorted(this.prefixes),
      resources: sorted(this.resources),
      namespaces: sorted(this.namespaces),
    };
  }

  private findGroups(key: Key, folder: Key): KeyGroup[] {
    let end = this.prefix.length;
    for (let level = 0; level < this.depth; level++) end = folder.indexOf('/', end + 1) + 1 || end;
    const groups = [this.total, this.groupNamed(this.prefixes, key.slice(0, end))];
    const place = this.rules.objects?.locate(key) ?? null;
    if (place !== null) groups.push(this.groupNamed(this.resources, place.resource));
    if (place?.namespace != null) groups.push(this.groupNamed(this.namespaces, place.namespace));
    if (this.byFolder.size === MAX_GROUPS) this.byFolder.clear();
    // The namespaces themselves share one folder.
    if (place?.role !== 'namespace') this.byFolder.set(folder, groups);
    return groups;
  }

  private groupNamed(groups: Map<Key, KeyGroup>, wanted: Key): KeyGroup {
    const name = groups.has(wanted) || groups.size < MAX_GROUPS ? wanted : this.prefix;
    const group = groups.get(name) ?? emptyGroup(name);
    groups.set(name, group);
    return group;
  }
}

function emptyGroup(name: Key): KeyGroup {
  return { name, keys: 0, bytes: 0, historyVersions: 0, historyBytes: 0 };
}
