import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** Creates an empty directory in `parent`, named `prefix` plus six random characters. The caller removes it. */
export function temporaryDirectory(prefix: string, parent = os.tmpdir()): string {
  return fs.mkdtempSync(path.join(parent, prefix));
}

/** Creates an empty directory beside `target`, so that it can be filled and then renamed to `target`. */
export function temporaryDirectoryBeside(target: string): string {
  return temporaryDirectory(`${path.basename(target)}.tmp-`, path.dirname(target));
}
