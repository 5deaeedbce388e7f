import fs from 'node:fs';
import path from 'node:path';
import { type Finding, finding } from '../../../model/finding.ts';
import { orElse } from '../../../system/or-else.ts';
import { describeStoredValues } from '../../recover/run/stored-values.ts';

/**
 * Finds the stored values that drills on hosts have left on this machine. A drill keeps the case of a recovery that has
 * failed or was interrupted. The fix of each finding is the command that removes them.
 */
export function findStoredValues(history: string): Finding[] {
  return orElse(() => fs.readdirSync(history), [])
    .filter((name) => /\.case(?:\.start)?$/.test(name))
    .flatMap((name) => describeStoredValues(path.join(history, name)) ?? [])
    .map(({ sentence, removeCommand }) => finding('stored-values', 'warn', sentence, { fix: removeCommand }));
}
