import fs from 'node:fs';
import path from 'node:path';
import { shellScript } from '../../system/shell-script.ts';
import { hashFile } from '../../system/tree.ts';
import type { Host } from '../host.ts';
import { runTask } from '../task.ts';

/** Creates a file that only root may read, and compares it with the local one by its SHA-256. @throws {InspectorError} */
export async function sendFile(host: Host, local: { path: string; sha256?: string }, remote: string): Promise<void> {
  const args = [remote, path.posix.dirname(remote), local.sha256 ?? (await hashFile(local.path)).sha256];
  const script = shellScript('sites/paths/shell/write-new-file.sh');
  await runTask(host, `write ${remote}`, script, args, { input: fs.createReadStream(local.path) });
}
