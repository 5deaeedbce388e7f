import { finding, type Finding } from '../../../model/finding.ts';
import { type Keyring, NO_KEY } from '../../../raft/native/keyring.ts';
import type { NativeDir } from './data-dir.ts';
import type { MemberSnapshot } from './snapshot-directory.ts';
import type { MemberState } from './state.ts';

interface Parts {
  readonly directory: NativeDir;
  readonly snapshots: readonly MemberSnapshot[];
  readonly state: MemberState;
  readonly keys: Keyring;
}

/** What there is to say of a member whose data is under the keys `used`. */
export function encryptionFindings(used: readonly string[], { directory, snapshots, state, keys }: Parts): Finding[] {
  const findings: Finding[] = [];
  const missing = keys.lacking(used);
  if (missing.length > 0) {
    const instead = keys.ids.length === 0 ? '' : `, not with ${keys.ids.join(', ')}`;
    const message = `encrypted with key ${missing.join(', ')}${instead}: positions and checksums were read, contents were not`;
    const fix = 'It starts only with that key. To read it: --encryption-key-file or --encryption-key-command';
    findings.push(finding('encrypted', 'warn', message, { fix }));
  }
  if (used.includes(NO_KEY)) {
    const fix = 'Run node rekey again before you start it';
    return [...findings, finding('rekey-unfinished', 'warn', 'only a part of its data is encrypted', { fix })];
  }
  const inClear = (file: string | null, fix: string): Finding =>
    finding('not-encrypted', 'error', 'this file is in clear, and the member takes only encrypted ones', { file, fix });
  if (state.hasClearRows === true)
    findings.push(inClear(directory.state, 'Move state/ away: the next start rebuilds it'));
  for (const { file, named, manifest } of snapshots)
    if (named !== null && manifest !== null && manifest.keyId === undefined)
      findings.push(inClear(file, 'Find out where it came from, and put the encrypted one back'));
  return findings;
}
