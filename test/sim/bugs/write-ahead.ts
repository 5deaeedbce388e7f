import { edit, type PlantedBugs } from './planted-bug.ts';

const STORE = 'storage/write-ahead-store.ts';

export const WRITE_AHEAD_BUGS: PlantedBugs = {
  'syncs-no-write-ahead-commit': {
    what: 'a commit counts as durable once it is written to the write-ahead file',
    edits: [edit(STORE, 'await this.file.sync();', '')],
  },
  'syncs-no-write-ahead-name': {
    what: 'uses a write-ahead file whose directory entry is not yet on the disk',
    edits: [edit(STORE, "await disk.syncDirectory('');", '')],
  },
  'replays-nothing': {
    what: 'a restart ignores the commits in the write-ahead file',
    edits: [edit(STORE, 'if (first === undefined) return puts;', 'if (first === undefined) return [];')],
  },
  'replays-a-torn-commit': {
    what: 'a commit of which a power cut left only some sectors is taken for a whole one',
    edits: [edit('native/wal.ts', 'if (own.some((head) => head !== null && head.first !== next)) break;', '')],
  },
  'checkpoints-only-the-mark': {
    what: 'the mark moves past commits that the store was not given',
    edits: [edit(STORE, '[...waiting, ...operations, ...format]', '[...operations, ...format]')],
  },
  'forgets-puts-during-a-checkpoint': {
    what: 'a put that arrives during a checkpoint counts as stored by it',
    edits: [edit(STORE, 'this.unstored.stored(waiting);', 'this.unstored.stored(this.unstored.all());')],
  },
};
