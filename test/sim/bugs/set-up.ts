import { edit, type PlantedBugs } from './planted-bug.ts';

const MATCH = 'adapters/grpc/peer-match.ts';
const GUARD = 'adapters/grpc/call-guard.ts';
const LINEAGE = 'node/lineage.ts';

export const SET_UP_BUGS: PlantedBugs = {
  'hears-other-founders': {
    what: 'replicates with a member that was set up with other founders',
    edits: [edit(MATCH, "own.isNoted && theirs.isNoted ? 'other' : 'suspect'", "'suspect'")],
  },
  'hears-another-machine': {
    what: 'replicates with a member that runs another state machine',
    edits: [edit(MATCH, 'own.machine !== theirs.machine', 'false')],
  },
  'hears-an-old-generation': {
    what: 'takes messages from members of the time before a recovery or restore',
    edits: [edit('runtime/node.ts', "if (envelope.generation !== own.generation) return 'wrong-generation';", '')],
  },
  'hears-another-restore': {
    what: 'replicates with members of another restore of the same backup',
    edits: [edit(MATCH, "if (own.lineageId === (theirs.lineageId ?? '')) return null;", 'return null;')],
  },
  'repeats-a-lineage-id': {
    what: 'two restores of one backup get the same lineage id',
    edits: [edit(LINEAGE, 'planLineage(raft, drawn)', "planLineage(raft, '0'.repeat(32))")],
  },
  'stores-no-joined-lineage': {
    what: 'a member forgets at a restart which lineage it has joined',
    edits: [edit(LINEAGE, '{ ...identity, lineageId }', 'identity')],
  },
  'restores-without-a-commit-index': {
    what: 'a restored member does not know that its snapshot is committed',
    edits: [edit('storage/bootstrap.ts', "{ term, vote: '', commit: index }", "{ term, vote: '', commit: 0 }")],
  },
  'serves-clients-of-other-founders': {
    what: 'serves a client of another cluster with the same name',
    edits: [edit(GUARD, 'header.founders !== founders', 'false')],
  },
  'serves-clients-of-another-restore': {
    what: 'serves a client of another restore of the same backup',
    edits: [
      edit(GUARD, 'header.lineageId !== lineageId', 'false'),
      edit(GUARD, 'founders: lineageId ?? this.options.founders', 'founders: this.options.founders'),
    ],
  },
};
