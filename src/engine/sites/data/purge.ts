// The only deletion of a member's data, which is for the copy of a restore drill.
import { shellScript } from '../../system/shell-script.ts';
import { scriptError } from './call.ts';
import type { Listing } from './listing.ts';

/**
 * Deletes the journals of the changes whose ids begin with `runId`, and the files that they have set aside.
 * @param files Further files on the host to delete.
 */
export async function purgeChanges({ data }: Listing, runId: string, files: readonly string[]): Promise<void> {
  const result = await data.host.run(shellScript('sites/data/shell/purge.sh'), [data.dataDir, runId, ...files]);
  if (result.code !== 0) throw scriptError(data, result, 'swap');
}
