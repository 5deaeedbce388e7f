// Recognises and deletes the copy of a restore drill. No other data of a member is ever deleted.
import { DRILL_ID } from '../../model/cut-record.ts';
import { shellScript } from '../../system/shell-script.ts';
import { scriptError } from './call.ts';
import { listData, type Listing } from './listing.ts';
import { type HostData, isMainFile } from './shape.ts';

/** Marks the directories that hold the databases now as those of a drill. The server may be running. */
export async function markCopy({ data, files }: Listing, runId: string): Promise<void> {
  const nested = files.filter(({ path }) => path.includes('/') && isMainFile(path));
  const directories = [...new Set(nested.map(({ path }) => path.replace(/\/.*/, '')))];
  if (directories.length > 0) await runMarks(data, runId, directories);
}

/**
 * Whether a drill has put the data there. Somebody may have replaced it despite the cut: by hand, or with a release that
 * knows nothing of drills.
 * @param earlier The names of the journals from before the drill.
 */
export async function holdsCopy(data: HostData, runId: string, earlier: readonly string[]): Promise<boolean> {
  const listing = await listData(data);
  const changes = listing.journals.filter(({ name }) => !earlier.includes(name));
  const areOwn = changes.length > 0 && changes.every(({ name }) => name.includes(`-${runId}-`));
  return areOwn && (await runMarks(listing.data, runId, [])) === '';
}

/** What the journals on a host show of a drill whose record is lost: its id, and the journals from before it. */
export function findLastDrill({ journals }: Listing): { runId: string; earlier: string[] } | null {
  const inOrder = journals.toSorted((a, b) => a.at.localeCompare(b.at)).map(({ name }) => name);
  const runId = inOrder.flatMap((name) => new RegExp(`-(${DRILL_ID})-`).exec(name)?.[1] ?? []).at(-1);
  if (runId === undefined) return null;
  return {
    runId,
    earlier: inOrder.slice(
      0,
      inOrder.findIndex((name) => name.includes(`-${runId}-`)),
    ),
  };
}

async function runMarks(data: HostData, runId: string, directories: readonly string[]): Promise<string> {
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
