// The only deletion of a member's data, which is for the copy of a restore drill.
import { shellScript } from '../../system/shell-script.ts';
import { scriptError } from './call.ts';
import type { Listing } from './listing.ts';
import { isMainFile } from './shape.ts';

/** Marks the directories that hold the databases now as those of a drill. The server may be running. */
export async function markCopy({ data, files }: Listing, runId: string): Promise<void> {
  const nested = files.filter(({ path }) => path.includes('/') && isMainFile(path));
  const directories = [...new Set(nested.map(({ path }) => path.replace(/\/.*/, '')))];
  if (directories.length > 0) await runMarks(data, runId, directories);
}

/** Whether a directory that was marked has been replaced since. */
export async function hasLostMark({ data }: Listing, runId: string): Promise<boolean> {
  return (await runMarks(data, runId, [])) !== '';
}

async function runMarks(data: Listing['data'], runId: string, directories: readonly string[]): Promise<string> {
  const result = await data.host.run(shellScript('sites/data/shell/mark-copy.sh'), [
    data.dataDir,
    runId,
    ...directories,
  ]);
  if (result.code !== 0) throw scriptError(data, result, 'read');
  return result.stdout;
}

/**
 * Deletes the journals of the changes whose ids begin with `runId`, and the files that they have set aside.
 * @param files Further files on the host to delete.
 */
export async function purgeChanges({ data }: Listing, runId: string, files: readonly string[]): Promise<void> {
  const result = await data.host.run(shellScript('sites/data/shell/purge.sh'), [data.dataDir, runId, ...files]);
  if (result.code !== 0) throw scriptError(data, result, 'swap');
}
