import path from 'node:path';
import { makeDirectories, renameDurably, replaceDurably, syncPath } from '../../../system/durable.ts';
import { isStartBlocker, START_BLOCKER } from '../../../system/start-blocker.ts';
import { linked } from './backup.ts';
import { copyVerified, type Site } from './staged.ts';
import { freeName, STAGING, workFor } from './workplace.ts';

/** Whether the start blocker is in the place of `mainFile`, a path below the data directory. */
export function isBlocked({ dataDir, ops }: Site, mainFile: string | null): boolean {
  return mainFile !== null && isStartBlocker(path.join(dataDir, mainFile), ops);
}

/** Saves the main file under the same path below `keptIn`, and then blocks the start. */
export async function keepAndBlock(site: Site, mainFile: string, keptIn: string): Promise<void> {
  const { dataDir, ops } = site;
  const [live, kept] = [path.join(dataDir, mainFile), path.join(keptIn, mainFile)];
  const [now, earlier] = [ops.facts(live), ops.facts(kept)];
  if (now !== null && !isBlocked(site, mainFile)) {
    makeDirectories(ops, path.dirname(kept), 0o700);
    const isKept = earlier?.inode === now.inode && earlier.device === now.device;
    // If the blocker was deleted by hand and a server made a new file, the earlier one is the only copy of the data.
    if (earlier !== null && !isKept) renameDurably(ops, kept, freeName(`${kept}.earlier`, ops));
    if (!isKept && !linked(live, kept, ops)) await copyVerified(live, kept, null, ops);
    syncPath(ops, path.dirname(kept));
  }
  blockStart(site, mainFile);
}

/** Renames the start blocker over `mainFile`, whose content the caller has saved. It is durable when this returns. */
export function blockStart(site: Site, mainFile: string): void {
  const { dataDir, ops } = site;
  const live = path.join(dataDir, mainFile);
  if (isBlocked(site, mainFile)) return syncPath(ops, path.dirname(live));
  const blocker = path.join(workFor(site, mainFile), STAGING, '.start-blocker');
  makeDirectories(ops, path.dirname(blocker), 0o700);
  replaceDurably(ops, blocker, START_BLOCKER, 0o644);
  renameDurably(ops, blocker, live);
}
