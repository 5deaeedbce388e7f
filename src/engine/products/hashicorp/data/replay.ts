import { type LogTail, readAppendTime, type ReplayRules } from '../../../disk/replay.ts';
import { RefusedError } from '../../../errors.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { findLayout } from '../disk/layout.ts';
import { BoltLog } from '../disk/raft-boltdb/reader.ts';
import { openWalFrom } from '../disk/raft-wal/reader.ts';
import { UNSEAL_KEYS } from '../disk/vault-file.ts';
import { decodeVaultWrites } from '../disk/vault-operations.ts';
import { readVaultState } from '../disk/vault-state.ts';
import type { HashicorpKind } from '../live/api.ts';
import { toRestoredCommand } from '../recover/vault-leader.ts';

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
  };
}

function changesUnsealKeys({ kind, data }: ReplicatedEntry): boolean {
  return kind === 'command' && (decodeVaultWrites(data) ?? []).some(({ key }) => UNSEAL_KEYS.includes(key));
}

/** The files are found and opened again for each read, because the server may have replaced them. */
function openTail(directory: string): LogTail {
  return {
    get isUnchecked() {
      return findLayout(directory)?.store !== 'raft-wal';
    },
    *entries(from) {
      const layout = findLayout(directory);
      if (layout === null) return;
      const { store, root, log, program } = layout;
      const opened = store === 'raft-wal' ? openWalFrom(layout, from) : new BoltLog(root, log, program);
      for (const record of opened.records({ from }, true)) {
        if (record.type === 'damage') return;
        yield record;
      }
    },
    readApplied() {
      const layout = findLayout(directory);
      return layout?.vault == null ? null : readVaultState(layout.root, layout.vault);
    },
  };
}
