import { edit, type PlantedBugs } from './planted-bug.ts';

const SNAPSHOTS = 'core/snapshots.ts';

export const SNAPSHOT_BUGS: PlantedBugs = {
  'installs-old-snapshots': {
    what: 'a snapshot older than the commit index replaces the log',
    edits: [edit(SNAPSHOTS, 'const isOld = index <= state.commit;', 'const isOld = false;')],
    harmless: {
      why: 'the receiver takes in no snapshot that is committed here already',
      without: ['receives-old-snapshots'],
    },
  },
  'receives-old-snapshots': {
    what: 'receives a snapshot of what is committed here already',
    edits: [
      edit(
        'runtime/snapshot-receiver.ts',
        'if (manifest.index <= this.hooks.commitIndex()) {',
        'if (manifest.index < 0) {',
      ),
    ],
    harmless: { why: 'the core drops it', without: ['installs-old-snapshots'] },
  },
  'keeps-what-a-snapshot-contradicts': {
    what: 'keeps its log although a snapshot contradicts it',
    edits: [
      edit(SNAPSHOTS, 'if (isOld || termAt(state.log, index) === term) {', 'if (isOld || state.log.last >= index) {'),
    ],
  },
  'drops-what-a-snapshot-confirms': {
    what: 'drops its log although it matches the snapshot',
    edits: [edit(SNAPSHOTS, 'if (isOld || termAt(state.log, index) === term) {', 'if (isOld) {')],
  },
  'restores-no-configuration': {
    what: 'keeps the old configuration when a snapshot is installed',
    edits: [
      edit(
        SNAPSHOTS,
        'configurations: [{ index: snapshot.configurationIndex, configuration: snapshot.configuration }],',
        'configurations: state.configurations,',
      ),
    ],
  },
  'answers-in-the-term-of-the-snapshot': {
    what: 'confirms a snapshot with its term instead of the current term',
    edits: [
      edit(
        SNAPSHOTS,
        '    term: next.term,\n    index: snapshot.index,',
        '    term: snapshot.term,\n    index: snapshot.index,',
      ),
    ],
    harmless: {
      why: 'the last piece of the file is confirmed as well, and tells the leader the same',
      without: ['forgets-the-end-of-a-snapshot'],
    },
  },
  'forgets-the-end-of-a-snapshot': {
    what: 'a leader does not note that a snapshot was delivered',
    edits: [
      edit(
        SNAPSHOTS,
        "if (peer === undefined || peer.state !== 'snapshot') return state;\n  if (input.outcome",
        "if (peer === undefined || peer.state !== 'snapshot' || input.outcome === 'delivered') return state;\n  if (input.outcome",
      ),
    ],
    harmless: {
      why: 'the member also answers once it has installed the snapshot',
      without: ['answers-in-the-term-of-the-snapshot'],
    },
  },
  'forgets-a-failed-snapshot': {
    what: 'a leader does not note that the sending of a snapshot failed',
    edits: [
      edit(
        SNAPSHOTS,
        "if (peer === undefined || peer.state !== 'snapshot') return state;\n  if (input.outcome",
        "if (peer === undefined || peer.state !== 'snapshot' || input.outcome === 'failed') return state;\n  if (input.outcome",
      ),
    ],
  },
  'trims-by-the-newest-snapshot': {
    what: 'the log is cut by the newest snapshot, not the one before it',
    edits: [
      edit('runtime/snapshot-keeper.ts', 'this.named.length < KEPT ? undefined : this.named.at(-1);', 'this.named[0];'),
      edit(
        'storage/log-storage.ts',
        'const floor = before.snapshots.at(-1)?.index ?? 0;',
        'const floor = before.snapshots[0]?.index ?? 0;',
      ),
    ],
  },
  'names-unsynced-snapshots': {
    what: 'names a snapshot whose file is not yet on the disk',
    edits: [edit('storage/chunk-writer.ts', '    await this.#file.sync();\n', '')],
  },
  'names-unsynced-names': {
    what: 'names a snapshot whose directory entry is not yet on the disk',
    edits: [
      edit(
        'storage/snapshot-files.ts',
        'this.#pathOf(id));\n    await this.#disk.syncDirectory(this.#directory);',
        'this.#pathOf(id));',
      ),
    ],
  },
  'mixes-two-snapshots': {
    what: 'pieces of one snapshot go into the file of another',
    edits: [
      edit(
        'runtime/snapshot-receiver.ts',
        'if (this.receiver?.manifest.id !== chunk.snapshotId && !(',
        'if (this.receiver === null && !(',
      ),
    ],
    harmless: {
      why: 'a file whose digest does not fit is thrown away, and the transfer begins anew',
      without: ['checks-no-digest'],
    },
  },
  'checks-no-digest': {
    what: 'a received snapshot is not compared with its digest',
    edits: [
      edit(
        'storage/chunk-writer.ts',
        'if (bytes === manifest.bytes && sha256 === manifest.sha256) return',
        'if (bytes === manifest.bytes) return',
      ),
    ],
    harmless: { why: 'every piece has a checksum, and no two snapshots are mixed', without: ['mixes-two-snapshots'] },
  },
  'cleans-up-bases': {
    what: 'removes the files that an increment builds on',
    edits: [edit('storage/snapshot-files.ts', '!bases.includes(name)', 'true')],
  },
  'sends-increments': {
    what: 'offers an increment to a member that lacks its base',
    edits: [edit('runtime/snapshot-sender.ts', '...asFull(manifest)', '...manifest')],
  },
  'cleans-up-what-is-needed': {
    what: 'only the newest snapshot file is kept, though two are named',
    edits: [
      edit(
        'runtime/snapshot-keeper.ts',
        'keepOnly(this.named.map((snapshot) => snapshot.id))',
        'keepOnly(this.named.slice(0, 1).map((snapshot) => snapshot.id))',
      ),
    ],
  },
};
