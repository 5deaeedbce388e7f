// Lists and removes what the tool has left on a host or on a volume. What may go is decided elsewhere.
import path from 'node:path';
import { z } from 'zod';
import { PartialError, UnreadableError } from '../../errors.ts';
import { wholeError } from '../../model/whole-error.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { Host, HostResult } from '../host.ts';
import { splitRecords } from '../task.ts';
import { refusalOf } from './call.ts';

const MAX_LISTING_BYTES = 16 * 1024 ** 2;

/** Where an entry was found. `change` is inside the directory of a change, and `journal` is the rest of that. */
const AREA = z.enum([
  'journal',
  'change',
  'work',
  'fenced',
  'scratch',
  'volume-snapshots',
  'snapshots',
  'settings',
  'changes',
  'state',
  'setting',
  'block',
  'other',
]);
const ROW = z.tuple([AREA, z.enum(['free', 'used', 'link']), z.coerce.number(), z.coerce.number(), z.string()]);

export interface HostLeftover {
  readonly area: z.output<typeof AREA>;
  /** `used` means that a process has it open, or that a file system is mounted in it. */
  readonly use: 'free' | 'used' | 'link';
  readonly bytes: number;
  /** By the clock of its host. */
  readonly ageMs: number;
  readonly path: string;
}

type Runner = Pick<Host, 'name' | 'run'>;

/** @param dataDir Null for what is kept for the whole machine. */
export async function listLeftovers(host: Runner, dataDir: string | null): Promise<HostLeftover[]> {
  const argument = dataDir === null ? '' : path.posix.join(dataDir, '.').replace(/(?<=.)\/$/, '');
  const script = shellScript('sites/data/shell/list-leftovers.sh');
  const result = await host.run(script, [argument], { maxBytes: MAX_LISTING_BYTES });
  const rows = z.array(ROW).safeParse(splitRecords(result.stdout, 5)).data;
  if (result.code !== 0 || rows === undefined)
    throw new UnreadableError(host.name, `what earlier changes have left cannot be listed: ${describeFailure(result)}`);
  return rows.map(([area, use, kibibytes, seconds, file]) => ({
    area,
    use,
    bytes: 1024 * kibibytes,
    ageMs: Math.max(0, 1000 * seconds),
    path: file,
  }));
}

/** What is gone already is skipped. @throws {PartialError} */
export async function removeLeftovers(host: Runner, paths: readonly string[]): Promise<void> {
  const result = await host.run(shellScript('sites/data/shell/remove-leftovers.sh'), paths);
  if (result.code === 0) return;
  throw new PartialError(
    `not everything was removed on ${host.name}: ${describeFailure(result)}`,
    'Remove the cause, then run the same command again',
  );
}

function describeFailure(result: HostResult): string {
  const [reason = '', file] = refusalOf({ ...result, stdout: result.stdout.replaceAll('\0', '\n') });
  const known: Readonly<Record<string, string>> = {
    link: `${file} is reached through a symbolic link`,
    used: `${file} is in use`,
    unreadable: `${file} cannot be read`,
    'no-proc': 'it has no /proc, so files in use would not be noticed',
  };
  return known[reason] ?? (wholeError(result.stderr) || `exit ${result.code}`);
}
