import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { shellScript } from '../../system/shell-script.ts';
import type { Host } from '../host.ts';
import { runTask } from '../task.ts';

/** Creates a file that only root may read, and compares it with the local one. @throws {InspectorError} */
export async function sendFile(host: Host, local: string, remote: string): Promise<void> {
  const digest = crypto.createHash('sha256');
  for await (const chunk of fs.createReadStream(local)) digest.update(chunk as Buffer);
  const args = [remote, path.posix.dirname(remote), digest.digest('hex')];
  const script = shellScript('sites/paths/shell/write-new-file.sh');
  await runTask(host, `write ${remote}`, script, args, { input: fs.createReadStream(local) });
}
