// The one directory on this machine in which a restore drill has production data.
import fs from 'node:fs';
import path from 'node:path';
import { withScratch } from '../../../live/servers/child-server.ts';
import { useScratchParent } from '../../../sites/paths/unpack-room.ts';
import { orElse } from '../../../system/or-else.ts';
import { hasProcessEnded, thisPlaceDigest } from '../../../system/process-end.ts';

/** Runs `work` in a private directory below `parent`, after removing those that killed drills have left there. */
export function withWorkDirectory<T>(parent: string, work: (directory: string) => Promise<T>): Promise<T> {
  // Several machines or containers may share the parent.
  const purpose = `restore-${thisPlaceDigest()}`;
  const pattern = new RegExp(`^raft-inspector-${purpose}-(\\d+)-`);
  for (const name of orElse(() => fs.readdirSync(parent), [])) {
    const pid = pattern.exec(name)?.[1];
    const directory = path.join(parent, name);
    const isOwn = pid !== undefined && fs.lstatSync(directory, { throwIfNoEntry: false })?.uid === process.geteuid?.();
    if (isOwn && hasProcessEnded({ pid: Number(pid) }))
      fs.rmSync(directory, { recursive: true, force: true, maxRetries: 2 });
  }
  return withScratch(parent, `${purpose}-${process.pid}`, (directory) =>
    useScratchParent(directory, () => work(directory)),
  );
}
