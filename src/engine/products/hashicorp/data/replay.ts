import { type LogTail, readAppendTime, type ReplayRules } from '../../../disk/replay.ts';
import { finding } from '../../../model/finding.ts';
import { findLayout } from '../disk/layout.ts';
import { BoltLog } from '../disk/raft-boltdb/reader.ts';
import { openWalFrom } from '../disk/raft-wal/reader.ts';
import { readVaultState } from '../disk/vault-state.ts';
import type { HashicorpKind } from '../live/api.ts';

const FIRST_UNSEAL =
  'Vault applies the log after it is unsealed, so the first unseal needs the keys from the time of the snapshot';

export function replayRules(kind: HashicorpKind): ReplayRules {
  return {
    // A write to a versioned secret, for example, stores the version and then its metadata.
    splitsCalls: kind === 'vault',
    readTime: readAppendTime,
    // A restore and a recovery with peers.json both leave a gap in the log, which already ends its history.
    needsSnapshot: () => false,
    compareWithLog: null,
    review: async () => (kind === 'vault' ? [finding('first-unseal', 'info', FIRST_UNSEAL)] : []),
    apply: null,
    openTail,
  };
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
