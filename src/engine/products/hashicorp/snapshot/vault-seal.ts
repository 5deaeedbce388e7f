import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import type { SnapshotNeed } from '../../../model/snapshot-file.ts';

const SEAL = Buffer.from('core/seal-config');
const RECOVERY = Buffer.from('core/recovery-config');
/** Vault calls this key `core/master`. */
export const OPENBAO_ROOT_KEY = Buffer.from('core/root-key');
const MAX_SETTINGS_BYTES = 1 << 20;

interface Settings {
  type: string;
  shares: number;
  threshold: number;
}

/** Collects the two entries that Vault stores unencrypted, because it needs them before it is unsealed. */
export class SealSettings {
  private seal: Settings | null = null;
  private recovery: Settings | null = null;

  read(key: Uint8Array, value: Uint8Array): void {
    if (key.length === SEAL.length && SEAL.equals(key)) this.seal = parseSettings(value);
    if (key.length === RECOVERY.length && RECOVERY.equals(key)) this.recovery = parseSettings(value);
  }

  /** @param entry The entry of a log that has stored these settings, if they are not those of a snapshot. */
  needs(entry?: number): SnapshotNeed[] {
    const { seal, recovery } = this;
    if (seal === null) return [];
    const { type: provider, shares, threshold } = seal;
    const made = entry === undefined ? {} : { madeAtIndex: entry };
    if (provider === 'shamir') {
      const keys = shares === 1 ? 'the one unseal key' : `${threshold} of the ${shares} unseal keys`;
      const detail =
        entry === undefined
          ? `${keys} that the cluster had when the snapshot was taken (seal: shamir)`
          : `${keys} made at entry ${entry}, and no earlier one (seal: shamir)`;
      return [{ kind: 'unseal-keys', provider, shares, threshold, detail, ...made }];
    }
    const counts = recovery === null ? {} : { shares: recovery.shares, threshold: recovery.threshold };
    const useless =
      recovery === null ? '' : `. The recovery keys (${recovery.threshold} of ${recovery.shares}) cannot unseal it`;
    const block = entry === undefined ? 'the original seal block' : `the seal block in use from entry ${entry} on`;
    const detail = `${block}, and access to the key that it names (auto-unseal: ${provider})${useless}`;
    return [{ kind: 'auto-unseal', provider, ...counts, detail, ...made }];
  }
}

function parseSettings(value: Uint8Array): Settings | null {
  const stored = value.length > MAX_SETTINGS_BYTES ? null : tryParseJson(Buffer.from(value).toString('utf8'));
  if (!isRecord(stored)) return null;
  const { type, secret_shares: shares, secret_threshold: threshold } = stored;
  if (typeof shares !== 'number' || typeof threshold !== 'number') return null;
  // Early versions stored no type.
  return { type: typeof type === 'string' && type !== '' ? type.slice(0, 64) : 'shamir', shares, threshold };
}
