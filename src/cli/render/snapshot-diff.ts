import path from 'node:path';
import type { SnapshotDiff } from '../../engine/workflows/snapshot/diff.ts';
import { hang, head, table } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { counted, positionOf } from './words.ts';

const SIGNS = { added: '+', changed: '~', removed: '-' } as const;

/** `snapshot diff`: how much of each kind, then the records. */
export function* diffScreen({ older, newer, parts, changes }: Omit<SnapshotDiff, 'findings'>, style: Style): Lines {
  const all = parts.reduce((sum, { added, changed, removed }) => sum + added + changed + removed, 0);
  const [from, to] = [older, newer].map((snapshot) =>
    `${path.basename(snapshot.path)} ${positionOf(snapshot) ?? ''}`.trim(),
  );
  yield* head(
    style,
    all === 0 ? 'SAME' : 'CHANGED',
    all === 0 ? 'no record differs' : counted(all, 'record'),
    `${from} to ${to}`,
  );
  yield* table(style, parts, [
    { header: 'RECORDS', cell: ({ type }) => type },
    { header: 'ADDED', cell: ({ added }) => added },
    { header: 'CHANGED', cell: ({ changed }) => changed },
    { header: 'REMOVED', cell: ({ removed }) => removed },
    { header: 'SAME', cell: ({ same }) => same },
  ]);
  for (const { type, key, change } of changes) yield* hang(style, `  ${SIGNS[change]} ${type}  `, key);
  if (changes.length < all && changes.length > 0) yield `  ... and ${all - changes.length} more: --limit`;
}
