import path from 'node:path';
import { z } from 'zod';
import { InspectorError } from '../../../errors.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { FileSource, isDirectory } from '../../../system/file-source.ts';
import type { RaftLayout } from './layout.ts';
import { fileState } from './log-store.ts';
import { PROGRAM_NAMES, type Program, type ServerStart } from './program.ts';

const MAX_BYTES = 1 << 20;

/** The keyring files next to the raft directory, and what the program prints if it cannot read one. */
const KEYRINGS: Readonly<Partial<Record<Program, { files: string[]; says: string }>>> = {
  consul: { files: ['serf/local.keyring', 'serf/remote.keyring'], says: 'Failed to configure keyring' },
  nomad: { files: ['serf.keyring'], says: 'failed to configure keyring' },
};

/** Standard base64 of 16, 24 or 32 bytes: an AES key. */
const keyringSchema = z
  .array(z.base64().refine((key) => [16, 24, 32].includes(Buffer.from(key, 'base64').length)))
  .nonempty();

/**
 * Consul exits if its gossip directory is not a directory or if it cannot read a keyring, whatever the raft data is
 * (agent/agent.go `setupKeyrings`, agent/keyring.go `loadKeyringFile`, 1.8.7). Nomad 1.11 does the same with its
 * keyring. A power failure can leave such a file empty. The keys are never shown.
 */
export function gossipFiles({ root, program, raft }: RaftLayout): { findings: Finding[]; start: ServerStart | null } {
  const keyrings = KEYRINGS[program];
  const name = PROGRAM_NAMES[program];
  const ring = keyrings?.files
    .map((file) => path.posix.join(path.posix.dirname(raft), file))
    .find((file) => isKeyringBad(path.join(root, file)));
  if (keyrings !== undefined && ring !== undefined) {
    const how = fileState(path.join(root, ring)) === 'empty' ? 'is empty' : 'is not a list of gossip keys';
    const fix = `Restore ${ring} from a copy, or move it away: ${name} rewrites it from the option encrypt`;
    return refused(name, ring, how, keyrings.says, fix);
  }
  const place = path.join(root, 'serf');
  if (program !== 'consul' || fileState(place) === 'missing' || isDirectory(place))
    return { findings: [], start: null };
  return refused(name, 'serf', 'is a file', 'not a directory', 'Move the file serf away: Consul makes the directory');
}

function refused(name: string, file: string, how: string, says: string, fix: string): ReturnType<typeof gossipFiles> {
  const message = `${file} ${how}: ${name} does not start: "${says}"`;
  return {
    findings: [finding('gossip-files-refused', 'error', message, { file, namesPlace: true, fix })],
    start: { starts: false, says, isReported: true },
  };
}

/** A file that this user may not read is assumed to be good. */
function isKeyringBad(file: string): boolean {
  if (fileState(file) === 'missing') return false;
  if (isDirectory(file) || fileState(file) === 'empty') return true;
  try {
    using source = FileSource.open(file);
    return !keyringSchema.safeParse(JSON.parse(source.read(0, MAX_BYTES).toString('utf8'))).success;
  } catch (error) {
    if (error instanceof InspectorError) return false;
    return true; // not JSON
  }
}
