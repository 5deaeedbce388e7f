import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { withScratch } from '../../live/servers/child-server.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { orElse } from '../../system/or-else.ts';
import { readTextFile } from '../../system/text-file.ts';
import { isGone, markThisProcess, PROCESS_MARK } from './process-mark.ts';

const NAME = /^raft-inspector-(?:snapshot|proof)-/;
const MARK = 'made-by';
const MAX_MARK_BYTES = 1024;
/** No work takes this long, so the process need not be known, as after a reboot. */
const ABANDONED_MS = 3 * 86_400_000;

/**
 * Like `withScratch`, for a process that is started again whenever it is killed. It first removes what such processes
 * have left, which is a copy of the cluster's data in plain form for each of them.
 * @throws {UsageError} If the directory cannot be made.
 */
export function withBackupScratch<T>(
  given: string | undefined,
  purpose: 'snapshot' | 'proof',
  work: (directory: string) => Promise<T>,
): Promise<T> {
  const parent = given ?? os.tmpdir();
  for (const name of orElse(() => fs.readdirSync(parent), []))
    if (NAME.test(name)) orElse(() => removeIfAbandoned(path.join(parent, name)), undefined);
  return withScratch(parent, purpose, (directory) => {
    fs.writeFileSync(path.join(directory, MARK), JSON.stringify(markThisProcess()));
    return work(directory);
  });
}

function removeIfAbandoned(directory: string): void {
  const stat = fs.lstatSync(directory);
  if (!stat.isDirectory() || stat.uid !== process.getuid?.()) return;
  const mark = PROCESS_MARK.safeParse(tryParseJson(readTextFile(path.join(directory, MARK), MAX_MARK_BYTES))).data;
  if (mark !== undefined && (isGone(mark) || Date.now() - stat.mtimeMs > ABANDONED_MS))
    fs.rmSync(directory, { recursive: true, force: true });
}
