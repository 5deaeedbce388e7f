import path from 'node:path';
import { CorruptDataError } from '../../../errors.ts';
import type { PageFault } from '../../../formats/bbolt/check.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { SourceDirectory } from '../../../disk/recovery-target.ts';

/**
 * What does no harm. A rebuild marks the freelist as not kept, so that it is worked out anew; a server that goes on
 * with a wrong one writes over pages in use.
 */
const HARMLESS: Readonly<Record<'kept' | 'rebuilt', ReadonlySet<PageFault>>> = {
  kept: new Set(['leak']),
  rebuilt: new Set(['freelist', 'free-pages', 'leak']),
};

/**
 * Why the db of a member cannot be kept as it is, or not even be built around; null when it can. Reads the whole file:
 * a server that comes upon a bad page later dies with everything that it took in until then.
 */
export function dbFault(
  { dataDir, reading }: SourceDirectory,
  { backend }: Pick<MemberParts, 'backend'>,
  use: 'kept' | 'rebuilt',
): string | null {
  if (backend.db === null || backend.name === null || backend.problem !== null)
    return backend.problem ?? 'there is no db';
  const foreign = reading.findings.find(({ rule }) => rule === 'db-of-other-cluster');
  return foreign?.message ?? pageFault(dataDir, backend.name, use);
}

/** The same of any db below the data directory, by its pages alone. */
export function pageFault(dataDir: string, name: string, use: 'kept' | 'rebuilt'): string | null {
  try {
    using source = FileSource.open(path.join(dataDir, name), name);
    const bad = BoltFile.open(source)
      .checkPages()
      .find(({ fault }) => !HARMLESS[use].has(fault));
    return bad === undefined ? null : `its db is damaged (${bad.problem})`;
  } catch (error) {
    if (error instanceof CorruptDataError) return `its db is damaged (${error.problem})`;
    throw error;
  }
}
