import path from 'node:path';
import { LOCAL_FILES, type RemoteFiles } from '../../../disk/live-files.ts';
import type { LogTail } from '../../../disk/replay.ts';
import { findLayout } from '../disk/layout.ts';
import { BoltLog } from '../disk/raft-boltdb/reader.ts';
import { readVaultState } from '../disk/vault-state.ts';
import type { HashicorpKind } from '../live/api.ts';
import { PartSize, readBoltTail, readVaultApplied } from './bolt-tail.ts';
import { RaftWalTail } from './wal-tail.ts';

/** The files are found and opened again for each read, because the server may have replaced them. */
export function openTail(directory: string): LogTail {
  const wal = new RaftWalTail(LOCAL_FILES);
  return {
    get isUnchecked() {
      return findLayout(directory)?.store !== 'raft-wal';
    },
    async *entries(from) {
      const layout = findLayout(directory);
      if (layout === null) return;
      const { store, root, log, program } = layout;
      if (store === 'raft-wal') return yield* wal.entries(path.join(root, log), from);
      for (const record of new BoltLog(root, log, program).records({ from }, true)) {
        if (record.type === 'damage') return;
        yield record;
      }
    },
    async readApplied() {
      const layout = findLayout(directory);
      return layout?.vault == null ? null : readVaultState(layout.root, layout.vault);
    },
  };
}

export function openRemoteTail(kind: HashicorpKind, files: RemoteFiles, dataDir: string): LogTail {
  const wal = new RaftWalTail(files);
  const partSize = new PartSize();
  const raft = path.posix.join(dataDir, kind === 'nomad' ? 'server/raft' : 'raft');
  // The directory is listed again only after a read has fallen short, which saves a round trip.
  let working: 'bolt' | 'wal' | null = null;
  return {
    isUnchecked: false,
    async *entries(from, to) {
      // A server that has both stores uses raft.db.
      const store = working ?? ((await files.list(raft)).includes('raft.db') ? 'bolt' : 'wal');
      working = null;
      const entries =
        store === 'bolt'
          ? readBoltTail(files, `${raft}/raft.db`, from, to, partSize)
          : wal.entries(`${raft}/wal`, from);
      for await (const entry of entries) {
        if (entry.index >= to) working = store;
        yield entry;
      }
    },
    readApplied: async () => (kind === 'vault' ? readVaultApplied(files, path.posix.join(dataDir, 'vault.db')) : null),
  };
}
