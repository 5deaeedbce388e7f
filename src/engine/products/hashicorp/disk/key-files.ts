import crypto from 'node:crypto';
import path from 'node:path';
import { z } from 'zod';
import { InspectorError } from '../../../errors.ts';
import { finding } from '../../../model/finding.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { isDirectory, isFile, listDirectory, readFileStart } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';
import type { RaftLayout } from './layout.ts';
import { fileState } from './log-store.ts';
import { type Program, PROGRAM_NAMES, refusedFile, type StartEffect } from './program.ts';

/** `<key id>.nks.json`, or `<key id>.<provider>.nks.json` when several providers wrap the key. */
const KEY_FILE = /^([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\.(?:.+\.)?nks\.json$/;
const keySchema = z.object({ Meta: z.object({ KeyID: z.string() }) });

/**
 * Nomad may keep the root keys of its variables in files beside its raft directory, and exits when it cannot load one
 * of those keys (nomad/encrypter.go `loadKeystore`). The content of the files is never shown.
 */
export function keystoreFiles({ root, program, raft }: RaftLayout): StartEffect {
  const directory = path.posix.join(path.posix.dirname(raft), 'keystore');
  const files = (program === 'nomad' ? listDirectory(path.join(root, directory)) : []).flatMap((name) => {
    const [, id] = KEY_FILE.exec(name) ?? [];
    const file = `${directory}/${name}`;
    if (id === undefined || !isFile(path.join(root, file))) return [];
    const isKey = (json: unknown): boolean => keySchema.safeParse(json).data?.Meta.KeyID === id;
    return { id, file, isBad: isJsonBad(path.join(root, file), isKey) };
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

const NEWEST_PROTOCOL = 3;
const DOWNGRADE = 'downgrading Raft is not supported';

/**
 * Nomad stores the raft protocol that it last ran with, and exits if that is newer than its own. It only warns about a
 * file that does not hold a number (nomad/server.go `checkRaftVersionFile`).
 */
export function protocolFile({ root, program, raft }: RaftLayout): StartEffect {
  const file = path.posix.join(raft, 'version');
  const read = (): string => readFileStart(path.join(root, file), 16).toString('latin1');
  const text = program === 'nomad' ? orElse(read, '') : '';
  if (!/^\d+$/.test(text) || Number(text) <= NEWEST_PROTOCOL) return { findings: [], start: null };
  const how = `names raft protocol ${text}, which does not exist`;
  const fix = `Move ${file} away: Nomad writes it again`;
  return refusedFile('raft-version-refused', program, { file, how, says: DOWNGRADE, fix });
}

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
export function gossipFiles({ root, program, raft }: RaftLayout): StartEffect {
  const keyrings = KEYRINGS[program];
  const name = PROGRAM_NAMES[program];
  const ring = keyrings?.files
    .map((file) => path.posix.join(path.posix.dirname(raft), file))
    .find((file) => isKeyringBad(path.join(root, file)));
  if (keyrings !== undefined && ring !== undefined) {
    const how = fileState(path.join(root, ring)) === 'empty' ? 'is empty' : 'is not a list of gossip keys';
    const fix = `Restore ${ring} from a copy, or move it away: ${name} rewrites it from the option encrypt`;
    return refusedFile('gossip-files-refused', program, { file: ring, how, says: keyrings.says, fix });
  }
  const place = path.join(root, 'serf');
  if (program !== 'consul' || fileState(place) === 'missing' || isDirectory(place))
    return { findings: [], start: null };
  const fix = 'Move the file serf away: Consul makes the directory';
  return refusedFile('gossip-files-refused', program, { file: 'serf', how: 'is a file', says: 'not a directory', fix });
}

/** Fingerprints the keys with which the servers of one cluster gossip. `gossipFiles` reports a file that is invalid. */
export function readKeyring({ root, program, raft }: RaftLayout): Pick<MemberReading, 'keyring'> {
  const name = KEYRINGS[program]?.files[0];
  if (name === undefined) return {};
  const file = path.posix.join(path.posix.dirname(raft), name);
  const read = (): Pick<MemberReading, 'keyring'> => {
    const keys = keyringSchema.parse(JSON.parse(readFileStart(path.join(root, file), MAX_BYTES).toString('utf8')));
    return { keyring: { file, fingerprints: keys.map(fingerprintKey) } };
  };
  return orElse(read, {});
}

function fingerprintKey(key: string): string {
  return crypto.createHmac('sha256', Buffer.from(key, 'base64')).update('fingerprint').digest('hex').slice(0, 16);
}

function isKeyringBad(file: string): boolean {
  if (fileState(file) === 'missing') return false;
  return (
    isDirectory(file) || fileState(file) === 'empty' || isJsonBad(file, (json) => keyringSchema.safeParse(json).success)
  );
}

/** A file that this user may not read is assumed to be good. */
function isJsonBad(file: string, isValid: (json: unknown) => boolean): boolean {
  try {
    return !isValid(JSON.parse(readFileStart(file, MAX_BYTES).toString('utf8')));
  } catch (error) {
    return !(error instanceof InspectorError); // not JSON
  }
}
