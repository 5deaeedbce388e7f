import path from 'node:path';
import { z } from 'zod';
import { InspectorError } from '../../../errors.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { FileSource, isFile, listDirectory } from '../../../system/file-source.ts';
import type { RaftLayout } from './layout.ts';
import type { ServerStart } from './program.ts';

const MAX_BYTES = 1 << 20;
/** `<key id>.nks.json`, or `<key id>.<provider>.nks.json` when several providers wrap the key. */
const KEY_FILE = /^([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\.(?:.+\.)?nks\.json$/;
const keySchema = z.object({ Meta: z.object({ KeyID: z.string() }) });

/**
 * Nomad may keep the root keys of its variables in files beside its raft directory, and exits when it cannot load one
 * of those keys (nomad/encrypter.go `loadKeystore`). The content of the files is never shown.
 */
export function keystoreFiles({ root, program, raft }: RaftLayout): { findings: Finding[]; start: ServerStart | null } {
  const directory = path.posix.join(path.posix.dirname(raft), 'keystore');
  const files = (program === 'nomad' ? listDirectory(path.join(root, directory)) : []).flatMap((name) => {
    const [, id] = KEY_FILE.exec(name) ?? [];
    const file = `${directory}/${name}`;
    if (id === undefined || !isFile(path.join(root, file))) return [];
    return { id, file, isBad: isKeyBad(path.join(root, file), id) };
  });
  const findings = files
    .filter(({ id }) => files.every((other) => other.id !== id || other.isBad))
    .map(({ file }) =>
      finding('keystore-refused', 'error', `${file} is damaged, so Nomad does not start`, {
        file,
        namesPlace: true,
        fix:
          'Copy the file from another server or from a backup. If there is no copy, move it out of the directory and ' +
          'keep it: variables that were encrypted with this key may then be unreadable',
      }),
    );
  return { findings, start: findings.length > 0 ? { starts: false, says: null } : null };
}

/** A file that this user may not read is assumed to be good. */
function isKeyBad(file: string, id: string): boolean {
  try {
    using source = FileSource.open(file);
    return keySchema.safeParse(JSON.parse(source.read(0, MAX_BYTES).toString('utf8'))).data?.Meta.KeyID !== id;
  } catch (error) {
    return !(error instanceof InspectorError);
  }
}
