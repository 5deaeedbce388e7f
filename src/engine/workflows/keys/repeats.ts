import type { Key } from '../../disk/keys.ts';
import type { KeyChange } from './ledger.ts';

/**
 * A state after a gap also holds versions that were written before the gap, and no log links them to their entries.
 * Each would count twice: as a request before the gap, and as a version after it. This leaves out the first such
 * versions of a key if they repeat its last requests, which are then known to have taken effect.
 */
export function dropRepeats(changes: readonly KeyChange[]): KeyChange[] {
  const dropped = new Set<KeyChange>();
  const open = new Map<Key, { logged: KeyChange[]; unlinked: KeyChange[] }>();
  function close(key: Key): void {
    const { logged = [], unlinked = [] } = open.get(key) ?? {};
    open.delete(key);
    const digests = new Set(unlinked.length === 0 ? [] : logged.map(({ content }) => content?.value?.digest));
    for (let count = Math.min(logged.length, unlinked.length); count > 0; count--) {
      if (!digests.has(unlinked[count - 1]?.content?.value?.digest)) continue;
      const matched = matchEnd(logged, unlinked, count);
      if (matched === null) continue;
      for (const request of matched) request.outcome = 'applied';
      for (const version of unlinked.slice(0, count)) dropped.add(version);
      return;
    }
  }
  for (const change of changes) {
    const { key, outcome, index, revision, end } = change;
    if (outcome === 'no-effect' || end !== undefined) continue;
    if (outcome === 'stored') {
      if (index === null && revision !== null) open.get(key)?.unlinked.push(change);
      else close(key);
      continue;
    }
    if (open.get(key)?.unlinked.length !== 0) close(key);
    if (!open.has(key)) open.set(key, { logged: [], unlinked: [] });
    open.get(key)?.logged.push(change);
  }
  for (const key of open.keys()) close(key);
  return changes.filter((change) => !dropped.has(change));
}

/** Returns the last requests, if they have the content of the first `count` versions. Unproven ones may have failed. */
function matchEnd(logged: readonly KeyChange[], versions: readonly KeyChange[], count: number): KeyChange[] | null {
  const matched: KeyChange[] = [];
  for (let at = logged.length - 1; at >= 0 && matched.length < count; at--) {
    const [request, { content }] = [logged[at] as KeyChange, versions[count - matched.length - 1] as KeyChange];
    const isEqual =
      content === null ? request.content === null : content.value?.digest === request.content?.value?.digest;
    if (isEqual) matched.push(request);
    else if (request.outcome !== 'unproven') return null;
  }
  return matched.length === count ? matched : null;
}
