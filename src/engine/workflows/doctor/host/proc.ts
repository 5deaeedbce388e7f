import fs from 'node:fs';
import path from 'node:path';

/** Reads a file that the kernel provides. Returns null if it is missing or belongs to another user. */
export function readProcFile(...parts: string[]): string | null {
  try {
    return fs.readFileSync(path.join(...parts), 'utf8');
  } catch {
    return null;
  }
}

/** Returns the number after `name` in lines such as `MemTotal:  16384 kB`. */
export function numberAfter(text: string | null, name: string): number | null {
  const line = text?.split('\n').find((line) => line.startsWith(name));
  const found = /\d+/.exec(line?.slice(name.length) ?? '')?.[0];
  return found === undefined ? null : Number(found);
}

/** Returns null if the directory is missing or not readable. */
export function tryListing(directory: string): string[] | null {
  try {
    return fs.readdirSync(directory);
  } catch {
    return null;
  }
}

export function listProcesses(proc: string): string[] {
  return (tryListing(proc) ?? []).filter((name) => /^\d+$/.test(name));
}
