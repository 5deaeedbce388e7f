import { decode } from '@msgpack/msgpack';
import { isRecord } from '../../../model/is-record.ts';
import { counted } from '../../../model/measure-words.ts';
import type { SnapshotNeed } from '../../../model/snapshot-file.ts';
import { orElse } from '../../../system/or-else.ts';

/** The records that describe a root key: before Nomad 1.9, and since. */
export const KEY_RECORDS: ReadonlySet<string> = new Set(['RootKeyMeta', 'WrappedRootKeys']);
const MAX_KEYS = 10_000;
const PURPOSE = 'Without that, Nomad cannot decrypt variables or sign workload identities';

/**
 * Finds out where the root keys of a Nomad snapshot are. Since 1.9 the snapshot holds them wrapped: by an external
 * service, or by a key that is stored next to them (the provider `aead`). Older and redacted snapshots only name them.
 */
export class NomadKeys {
  /** The providers that can unwrap each key. Empty if the snapshot does not hold the key. */
  private readonly keys = new Map<string, string[]>();

  read(body: Uint8Array): void {
    // A trial restore reports a record that cannot be decoded.
    const record = orElse(() => decode(body, { useBigInt64: true }), null);
    if (!isRecord(record) || typeof record['KeyID'] !== 'string' || this.keys.size >= MAX_KEYS) return;
    const wrapped: unknown[] = Array.isArray(record['WrappedKeys']) ? record['WrappedKeys'] : [];
    const providers = wrapped.filter(isRecord).flatMap(({ Provider, KeyEncryptionKey }) => {
      const provider = typeof Provider === 'string' && Provider !== '' ? Provider.slice(0, 64) : 'aead';
      return provider === 'aead' && !KeyEncryptionKey ? [] : [provider];
    });
    this.keys.set(record['KeyID'], [...new Set([...(this.keys.get(record['KeyID']) ?? []), ...providers])]);
  }

  needs(): SnapshotNeed[] {
    const outside = [...this.keys.values()].filter((providers) => !providers.includes('aead'));
    const services = new Set(outside.map((providers) => providers.sort().join(' or ')));
    return [...services].sort().map((provider): SnapshotNeed => {
      if (provider !== '') {
        const detail = `the original keyring block, and access to the key that it names (${provider}). ${PURPOSE}`;
        return { kind: 'key-service', provider, detail };
      }
      const keys = counted(outside.filter(({ length }) => length === 0).length, 'root key');
      const detail =
        `the directory server/keystore of an old server, because the snapshot names ${keys} that it does not ` +
        `hold: it is redacted, or from a Nomad before 1.9. ${PURPOSE}`;
      return { kind: 'keystore', detail };
    });
  }
}
