import { RefusedError } from '../errors.ts';
import { shellQuote } from '../model/shell-quote.ts';
import { FREE_SPACE_ON_HOST } from '../model/free-space.ts';
import { shellScript } from '../system/shell-script.ts';
import type { Host } from './host.ts';
import { runTask, splitRecords } from './task.ts';

/** A file that is going to be replaced or created, or a directory that is going to be written to. */
export interface PlannedWrite {
  /** Null for the directory in which a host keeps what this tool has to remember there. */
  readonly path: string | null;
  readonly bytes: number;
}

const CAUSES: Readonly<Record<string, (place: string) => readonly [cause: string, remedy: string]>> = {
  'read-only': (place) => [
    `the file system at ${place} is read-only`,
    `Run mount -o remount,rw ${shellQuote(place)} there`,
  ],
  mounted: (place) => [`${place} is a mount point, and cannot be replaced`, 'Put a regular file in its place'],
  full: (place) => [`the file system at ${place} is full`, FREE_SPACE_ON_HOST],
  immutable: (place) => [`${place} is immutable`, `Run chattr -i -a ${shellQuote(place)} there`],
  denied: (place) => [`permission is denied for ${place}`, 'Correct its permissions'],
};

export class FullDiskError extends RefusedError {}

/** Returns for each write why it would fail, or null. It takes one call, and changes nothing. */
export async function findUnwritable(host: Host, writes: readonly PlannedWrite[]): Promise<(RefusedError | null)[]> {
  if (writes.length === 0) return [];
  const args = writes.flatMap(({ path, bytes }) => [path ?? '', String(bytes)]);
  const output = await runTask(host, 'check what can be written', shellScript('sites/shell/find-unwritable.sh'), args);
  return splitRecords(output, 3).map(([path = '', word = '', place = '']) => {
    const [cause, remedy] = CAUSES[word]?.(place) ?? [];
    if (cause === undefined) return null;
    return new (word === 'full' ? FullDiskError : RefusedError)(
      'host-unwritable',
      `${path} on ${host.name} cannot be written: ${cause}`,
      `${remedy}, then run the same command again`,
    );
  });
}
