import type { Catalog } from './types.ts';

/** The revisions that a repository shows in any of its timelines. Each entry after a snapshot may have been a write. */
export function listStoredRevisions({ contents, timelines }: Catalog): number[] {
  const { shipped, records } = contents;
  const atEnds = timelines.flatMap(({ backups, end }) =>
    backups.map(({ record: { revision, index } }) => revision && revision + Math.max(0, end.index - index)),
  );
  return [shipped?.revision, ...records.map(({ revision }) => revision), ...atEnds].filter(
    (revision) => revision != null,
  );
}
