import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import { listFiles } from '../../../system/tree.ts';
import { memberOps, memberScope } from './data-directory.ts';

/** Drawn anew at each boot: two machines made of one image have the same files, and must not draw the same ids. */
const BOOT_ID = '/proc/sys/kernel/random/boot_id';

/**
 * A source of chance that begins anew the same way as long as the machine, the directory and what was decided are the
 * same: what a preview draws is then what is carried out. A write to the directory, an undo or a copy of it draw other
 * ids.
 */
export async function repeatableHex(dataDir: string, decided: unknown): Promise<(chars: number) => string> {
  const scope = await memberScope(dataDir, null);
  let seed: Buffer | null = null;
  let drawn = 0;
  return (chars) => {
    // Not before something is drawn: whether this is a data directory at all has been found out by then.
    seed ??= computeSeed(dataDir, scope, decided);
    let hex = '';
    while (hex.length < chars) hex += crypto.createHash('sha256').update(seed).update(String(drawn++)).digest('hex');
    return hex.slice(0, chars);
  };
}

function computeSeed(dataDir: string, scope: string[] | null, decided: unknown): Buffer {
  const files = listFiles(dataDir, memberOps(scope === null ? {} : { scope }, dataDir)).map(
    ({ path, facts }) => `${path} ${facts.bytes} ${facts.inode} ${facts.mtimeNs}`,
  );
  return crypto
    .createHash('sha256')
    .update(
      JSON.stringify([bootId(), os.hostname(), fs.realpathSync(dataDir), directoryIdentity(dataDir), files, decided]),
    )
    .digest();
}

/** The directory itself, which no copy shares; its times change with what is made in it. */
function directoryIdentity(dataDir: string): string {
  const { dev, ino, birthtimeNs, ctimeNs } = fs.statSync(dataDir, { bigint: true });
  return [dev, ino, birthtimeNs, ctimeNs].join(' ');
}

function bootId(): string {
  try {
    return fs.readFileSync(BOOT_ID, 'utf8');
  } catch {
    return ''; // another system: the rest tells machines apart
  }
}
