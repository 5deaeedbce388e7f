import { edit, type PlantedBugs } from './planted-bug.ts';

const READS = 'runtime/reads.ts';

export const READ_BUGS: PlantedBugs = {
  'reads-without-a-round': {
    what: 'a leader answers reads without asking a quorum',
    edits: [edit('core/rounds.ts', 'if (voter === state.id) return state.lastRound;', 'return state.lastRound;')],
  },
  'reads-before-its-first-commit': {
    what: 'a leader answers reads before it has committed anything',
    edits: [
      edit('core/rounds.ts', 'leading.transfer === null && hasCommittedInTerm(state);', 'leading.transfer === null;'),
      edit(
        'core/reads.ts',
        'next.leading?.readRounds.length === 0 && hasCommittedInTerm(next)',
        'next.leading?.readRounds.length === 0',
      ),
    ],
  },
  'reads-join-a-round-under-way': {
    what: 'a read is confirmed by a round that was sent before it arrived',
    edits: [
      edit(
        'core/reads.ts',
        'const next = withLeading(state, { waitingReads: push(state.leading?.waitingReads ?? null, ticket) });',
        `const rounds = state.leading?.readRounds ?? [];
  const newest = rounds.at(-1);
  if (newest !== undefined)
    return withLeading(state, {
      readRounds: [...rounds.slice(0, -1), { ...newest, tickets: push(newest.tickets, ticket) }],
    });
  const next = withLeading(state, { waitingReads: push(state.leading?.waitingReads ?? null, ticket) });`,
      ),
    ],
  },
  'reads-by-an-older-answer': {
    what: 'a follower answers a read by what the leader said before it arrived',
    edits: [edit('core/reads.ts', '    answer.id < asked.firstAttempt ||\n', '')],
  },
  'reuses-question-numbers': {
    what: 'numbers its questions to the leader from 1 again after a restart',
    edits: [edit('core/start.ts', 'lastAttempt: firstAttemptId(start)', 'lastAttempt: 0')],
  },
  'reads-before-applying': {
    what: 'answers a read before the state machine has reached its index',
    edits: [edit(READS, 'this.waiters.add(outcome.value, () => {', 'this.waiters.add(0, () => {')],
  },
  'ignores-the-session': {
    what: 'a follower read may show less than its session has seen',
    edits: [edit(READS, 'if (applied < level.token.index)', 'if (applied < 0)')],
  },
  'ignores-staleness': {
    what: '--max-staleness is ignored',
    edits: [
      edit(READS, 'if (heardMs === null || !(heardMs <= level.maxStalenessMs)) {', 'if (heardMs === -1) {'),
      edit(READS, 'if (ageMs === null || !(ageMs <= level.maxStalenessMs)) {', 'if (ageMs === -1) {'),
    ],
  },
  'takes-contact-for-freshness': {
    what: '--max-staleness asks when the leader was heard, not how old the data is',
    edits: [edit(READS, 'if (ageMs === null || !(ageMs <= level.maxStalenessMs)) {', 'if (ageMs === -1) {')],
  },
  'reads-during-a-transfer': {
    what: 'answers reads while it hands leadership over',
    edits: [
      edit(
        'core/rounds.ts',
        'leading.waitingReads !== null && leading.transfer === null && has',
        'leading.waitingReads !== null && has',
      ),
      edit('core/reads.ts', '  if (state.leading.transfer !== null) {', '  if (state.term < 0) {'),
      edit('core/reads.ts', '    leading.transfer === null &&\n', ''),
    ],
    harmless: {
      why: 'a quorum confirms each read; only reads by lease would need the refusal',
      without: ['reads-without-a-round'],
    },
  },
};
