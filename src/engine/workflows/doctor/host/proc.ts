import fs from 'node:fs';
import path from 'node:path';

/** Text of a file that the kernel makes; null where there is none, or it is another user's. */
export function textIn(...parts: string[]): string | null {
  try {
    return fs.readFileSync(path.join(...parts), 'utf8');
  } catch {
    return null;
  }
}

/** The number behind `name` in lines such as `MemTotal:  16384 kB`. */
export function numberIn(text: string | null, name: string): number | null {
  const line = text?.split('\n').find((line) => line.startsWith(name));
  const found = /\d+/.exec(line?.slice(name.length) ?? '')?.[0];
  return found === undefined ? null : Number(found);
}
