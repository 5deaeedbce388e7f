import { readAppendTime, type ReplayRules } from '../../../disk/replay.ts';
import { RefusedError } from '../../../errors.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { UNSEAL_KEYS } from '../disk/vault-file.ts';
import { decodeVaultWrites } from '../disk/vault-operations.ts';
import type { HashicorpKind } from '../live/api.ts';
import { toRestoredCommand } from '../recover/vault-leader.ts';
import { openRemoteTail, openTail } from './tail.ts';

export function replayRules(kind: HashicorpKind): ReplayRules {
  return {
    // A write to a versioned secret, for example, stores the version and then its metadata.
    splitsCalls: kind === 'vault',
    skipsIndexAtRestore: true,
    toRestoredCommand: kind === 'vault' ? toRestoredCommand : null,
    readTime: readAppendTime,
    // A restore and a recovery with peers.json both leave a gap in the log, which already ends its history.
    needsSnapshot: (entry) => kind === 'vault' && changesUnsealKeys(entry),
    compareWithLog: null,
    async review({ log }) {
      for (const entry of kind === 'vault' ? log.entries() : [])
        if (changesUnsealKeys(entry))
          throw new RefusedError(
            'unseal-keys-changed',
            `the unseal keys were changed at entry ${entry.index}, and Vault needs them before it applies its log`,
            `Use a later snapshot, or stop before it with --until ${entry.index - 1} and unseal with the former keys`,
          );
      return [];
    },
    apply: null,
    openTail,
    openRemoteTail: (files, { dataDir }) => openRemoteTail(kind, files, dataDir),
  };
}

function changesUnsealKeys({ kind, data }: ReplicatedEntry): boolean {
  return kind === 'command' && (decodeVaultWrites(data) ?? []).some(({ key }) => UNSEAL_KEYS.includes(key));
}
