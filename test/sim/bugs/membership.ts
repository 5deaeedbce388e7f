import { edit, type PlantedBugs } from './planted-bug.ts';

const MEMBERSHIP = 'core/membership.ts';

export const MEMBERSHIP_BUGS: PlantedBugs = {
  'changes-twice-at-once': {
    what: 'takes a second change while the first is not committed',
    edits: [edit(MEMBERSHIP, 'if (active.index > state.commit)', 'if (active.index < 0)')],
  },
  'changes-before-its-first-commit': {
    what: 'a leader changes the membership before it has committed anything (the single-server change bug of 2015)',
    edits: [edit(MEMBERSHIP, 'if (!hasCommittedInTerm(state)) return no(', 'if (state.term < 0) return no(')],
  },
  'waits-for-the-commit-of-a-change': {
    what: 'a new configuration is in force once committed, not once appended',
    edits: [
      edit(
        'core/state.ts',
        'return state.configurations.at(-1) ?? NOWHERE;',
        'return state.configurations.findLast((placed) => placed.index <= state.commit) ?? NOWHERE;',
      ),
    ],
  },
  'keeps-cut-configurations': {
    what: 'a configuration stays in force when its entry is cut off',
    edits: [
      edit(
        'core/entries.ts',
        '? state.configurations.filter((placed) => placed.index < from)',
        '? state.configurations',
      ),
    ],
  },
  'starts-with-committed-configurations': {
    what: 'a restart finds only configurations that were committed',
    edits: [
      edit(
        'runtime/start-up.ts',
        'configurations: stored.configurations,',
        'configurations: stored.configurations.filter((placed) => placed.index <= stored.hardState.commit),',
      ),
    ],
  },
  'does-not-know-a-change-again': {
    what: 'a repeated change is checked as if it were new',
    edits: [edit(MEMBERSHIP, 'change.changeId === changeId) : undefined;', "change.changeId === '') : undefined;")],
  },
  'removes-itself': {
    what: 'a leader appends its own removal',
    edits: [edit(MEMBERSHIP, "if (change.kind === 'remove' && change.id === state.id) {", 'if (state.term < 0) {')],
  },
  'promotes-who-lags': {
    what: 'a learner that has not caught up becomes a voter',
    edits: [edit(MEMBERSHIP, 'if (lag !== null) return', "if (lag === '') return")],
  },
  'changes-without-a-margin': {
    what: 'makes a change that leaves too few voters who answer',
    edits: [edit(MEMBERSHIP, 'if (!hasQuorum(changed, (voter) => isReachable(state, voter)))', 'if (state.term < 0)')],
  },
  'takes-removed-ids': {
    what: 'an id that was removed may join again',
    edits: [edit(MEMBERSHIP, 'if (configuration.tombstones.includes(change.id))', 'if (state.term < 0)')],
    harmless: {
      why: 'every configuration is checked as a whole before it is appended',
      without: ['checks-no-configuration'],
    },
  },
  'checks-no-configuration': {
    what: 'a configuration is not checked as a whole',
    edits: [edit('core/configuration.ts', '    if (used.has(member.id))\n', "    if (member.id === '')\n")],
    harmless: { why: 'each kind of change has its own checks', without: ['takes-removed-ids'] },
  },
  'tells-no-removed-member': {
    what: 'a removed member is not told, and keeps campaigning',
    edits: [edit('core/commit.ts', "  send(out, { kind: 'removed'", "  if (index < 0) send(out, { kind: 'removed'")],
  },
  'hands-over-too-early': {
    what: 'tells the next leader to campaign before it has the whole log',
    edits: [edit('core/transfer.ts', '|| peerOf(state, transfer.to)?.match !== state.log.last) return', ') return')],
  },
  'never-ends-a-transfer': {
    what: 'a leader whose successor does not campaign refuses everything from then on',
    edits: [
      edit(
        'core/transfer.ts',
        'if (transfer === null || state.now - transfer.startedTick < state.settings.electionMaxTicks) return state;',
        'if (transfer === null || state.now > 0) return state;',
      ),
    ],
  },
  'writes-during-a-transfer': {
    what: 'takes writes while it hands leadership over',
    edits: [edit('core/step.ts', 'return state.leading.transfer === null ? null :', 'return state.term > 0 ? null :')],
  },
};
