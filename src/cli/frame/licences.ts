import fs from 'node:fs';
import path from 'node:path';

/** The licence of this tool, and the notices of the packages that are bundled into it. */
export function readLicences(root: string): string {
  const texts = ['LICENSE', 'dist/licences.txt'].map((file) => fs.readFileSync(path.join(root, file), 'utf8'));
  return `raft-inspector\n\n${texts.join(`\n${'-'.repeat(80)}\n\n`)}`;
}
