import type { PageProblem } from '../../../formats/bbolt/check.ts';
import { BRANCH_FLAG, FREELIST_FLAG, LEAF_FLAG } from '../../../formats/bbolt/page.ts';
import type { Backend } from './backend.ts';
import type { MemberParts } from './member-parts.ts';
import type { Judgement } from './refusal.ts';

/**
 * What bbolt makes of the db when etcd opens it. etcd keeps no list of free pages in the file, so every start walks all
 * pages to find them, and one that is broken anywhere ends it. A file of no bytes is taken for a new one.
 * @see bbolt v1.3.6, db.go (freepages, loadFreelist), tx.go (checkBucket)
 */
export function dbRefusal({ backend }: MemberParts, minor: number): Judgement {
  const { db, name: file, bytes, isDamaged, problem } = backend;
  if (file === null || bytes === 0) return true;
  if (!db) {
    // Up to 3.4 the usual logger is another one than later.
    const says = minor >= 0 && minor <= 4 ? 'cannot open database at' : 'failed to open database';
    return isDamaged ? { why: problem ?? 'its db cannot be read', says, file, byteOffset: 0 } : null;
  }
  const { faults } = db;
  const fatal = (['outside', 'broken', 'shared', 'freelist'] as const).flatMap((kind) => faults?.get(kind) ?? [])[0];
  // It never looks at the id of the list's own page, so that a list may still be read.
  const isReadable = fatal?.fault === 'freelist' && backend.brokenPage?.flags === FREELIST_FLAG;
  if (fatal && isReadable && backend.brokenPage?.id !== BigInt(fatal.page)) return null;
  // A list longer than its page goes on in what follows, and only the end of the file ends it.
  if (fatal && isReadable && (backend.brokenPage?.idsEnd ?? 0) <= (bytes ?? 0)) return null;
  if (fatal) {
    const { problem: what, byteOffset } = fatal;
    return {
      why: `it looks at every page of the db first, and ${what}`,
      says: panicOf(fatal, backend, minor),
      file,
      byteOffset,
    };
  }
  const order = faults?.get('order');
  // bbolt looks at the order of the keys since 1.3.7, which came with 3.4.24 and 3.5.8.
  if (order) return minor >= 6 ? { why: order.problem, says: null, file, byteOffset: order.byteOffset } : null;
  return db.problem !== null || faults?.has('free-pages') ? null : true;
}

/** What a Go program can address at most (maxMapSize, bbolt v1.3.6, bolt_amd64.go). */
const MAX_MAP_BYTES = 2 ** 48 - 1;
const SCAN = 'freepages: failed to get all reachable pages';

/**
 * The panic that bbolt 1.3.6 ends with (etcd up to 3.4), or 1.3.7 and later; null where it depends on what lies at the
 * wrong place.
 */
function panicOf({ fault, page }: PageProblem, { db, brokenPage, bytes }: Backend, minor: number): string | null {
  if (fault === 'shared') return SCAN;
  if (fault === 'outside') {
    const at = page * (db?.bolt.pageSize ?? 0);
    // etcd lets the file grow ahead of its pages.
    if (at < (bytes ?? 0)) return null;
    return at >= MAX_MAP_BYTES ? 'index out of range' : 'unexpected fault address';
  }
  if (!brokenPage) return fault === 'freelist' ? 'unexpected fault address' : null;
  const { id, flags } = brokenPage;
  if (fault === 'freelist')
    return (flags & FREELIST_FLAG) === 0 ? `invalid freelist page: ${id}` : 'unexpected fault address';
  const isTree = flags === BRANCH_FLAG || flags === LEAF_FLAG;
  if (id === BigInt(page) && isTree) return null;
  if (minor <= 4) return SCAN;
  return id === BigInt(page)
    ? `page ${page}: has unexpected type/flags: ${flags.toString(16)}`
    : `Page expected to be: ${page}, but self identifies as ${id}`;
}
