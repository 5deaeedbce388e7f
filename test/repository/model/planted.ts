import type { Edit } from '../../sim/bugs/planted-bug.ts';

const edit = (file: string, text: string, instead: string): Edit => ({
  file: `../workflows/repository/${file}`,
  text,
  instead,
});

const NO_REBUILT_RECORD = edit('history/model.ts', 'if (object === undefined || first', 'if (true || first');

/** Ways in which a repository can lose data silently. The model test has to notice each of them. */
export const PLANTED_FAULTS: Readonly<Record<string, readonly Edit[]>> = {
  'the snapshot of a lagging member beats the shipped log': [
    edit('history/placement.ts', 'if (!observed.isCurrent)', "if (!observed.isCurrent) return 'replaces'; if (false)"),
  ],
  'a lost record hides its history': [
    NO_REBUILT_RECORD,
    edit('history/target.ts', 'catalog.findings.map(', '[].map('),
    edit('history/target.ts', 'if (missing !== null &&', 'if (false &&'),
  ],
  'prune takes a log without a record for garbage': [
    NO_REBUILT_RECORD,
    edit('history/retention.ts', 'if (keepsAllLogs || (isUnexplained && !removesUnexplained)) return 0;', ''),
    edit('history/retention.ts', 'isPast(newest, log.timeline, log.end.index) ? 0 : ', ''),
  ],
  'the shipper does not check that its snapshot still exists': [
    edit('shipping/shipper.ts', 'this.lookout.findBreak(this.state.history)', 'null'),
  ],
  'a lag that is not known looks fresh': [
    edit('shipping/follow.ts', 'isFuture(atMs, Date.now()) ? 0 :', 'false ? Date.now() :'),
  ],
  'a cluster that was created again is taken for a restored one': [
    edit(
      'history/admission.ts',
      ": relation !== 'replaces';",
      ': observed.index >= catalog.timelines[0]?.end.index / 2 || relation !== "replaces";',
    ),
  ],
  'a cluster with other members continues the backups, because its name and its position fit': [
    edit('history/admission.ts', 'return !hasKnownIds(catalog, observed);', 'return false;'),
  ],
  "the shipper does not follow the tool's own rewind": [edit('history/admission.ts', 'recorded.length > 0 ||', '')],
  'the record on the hosts is not read': [edit('save.ts', 'await source.findRecordPlaces?.()', '[]')],
  'a record of descent admits a cluster twice': [edit('history/kinship.ts', '!settled.has(id)', 'true')],
  'a refused cluster grows into an earlier record': [
    edit('history/kinship.ts', '!passedOver.includes(id)', 'true'),
    edit('save.ts', '!refusal.passedOver?.includes(id)', 'true'),
  ],
  'a rewound cluster that has overtaken the backups continues them': [
    edit('history/admission.ts', 'recorded.some(({ leavesEntries }) => leavesEntries)', 'false'),
  ],
  "the shipper's clock is taken for a fact": [edit('checked-clock.ts', 'widest === undefined', 'true')],
  'the doubt about a clock is not stored with the log': [
    edit('shipping/shipper.ts', '{ from: first, aheadMs }', '{ from: first, aheadMs: 0 }'),
  ],
  'a refusal ends when the empty cluster has taken enough writes': [
    edit('history/model.ts', 'isStanding === true ? refusal : null', 'null'),
  ],
  'a restore does not say that the cluster was replaced': [
    edit('history/target.ts', 'if (earlier !== undefined) {', 'if (false) {'),
  ],
  'a time inside a hole restores an earlier state': [edit('history/target.ts', 'beforeMs <= lastMs + 1', 'true')],
  'a shipper that cannot work keeps the lease': [
    edit(
      'shipping/follow.ts',
      'const member = await this.members',
      "await this.writeLease('take'); const member = await this.members",
    ),
    edit('shipping/follow.ts', 'isYielding,\n          canProve,', ''),
    edit('shipping/follow.ts', 'if (needsSnapshot || this.isStalled) await this.release();', ''),
  ],
  'a follower that is behind vouches for the backup': [
    edit('shipping/states.ts', 'if (index >= history.cursor.index) return', 'if (true) return'),
  ],
  "a member's own index is taken for a proof": [
    edit(
      'shipping/follow.ts',
      "{ type: 'confirmed', proof }",
      "{ type: 'confirmed', proof: { ...state, at: performance.now(), atMs: Date.now() } }",
    ),
  ],
  'a shipper without a proof does not let another take over': [edit('lease.ts', 'found.isYielding === true', 'false')],
  'a repository that has vanished is begun again': [
    edit('pinned-store.ts', 'CONTENT.length)) !== null) return;', 'CONTENT.length)) !== 0) return;'),
  ],
  'an idle shipper does not look whether its repository is still there': [
    edit('shipping/follow.ts', 'this.lease.isUnchanged()', 'true'),
  ],
  'the snapshot with the latest time wins': [
    edit(
      'history/target.ts',
      'return candidates.filter(({ lastIndex }) => lastIndex === last);',
      'return candidates.toSorted((a, b) => (a.record.takenAt < b.record.takenAt ? 1 : -1)).slice(0, 1);',
    ),
    edit('history/target.ts', 'if (missing !== null &&', 'if (false &&'),
  ],
  'prune forgets the snapshot at the beginning of the period': [
    edit('history/retention.ts', 'latest(doubts, record.index, fromMs) < sinceMs', 'false'),
  ],
};

/** Ways in which a repository can be called protected wrongly, or stay unprotected. The months have to show each. */
export const PLANTED_NEGLECT: Readonly<Record<string, readonly Edit[]>> = {
  'segments are not read back': [
    edit('shipping/read-back.ts', 'readStored(store, segment)', 'Promise.resolve()'),
    edit('shipping/joiner.ts', 'await recordDamage(store, { damaged });', ''),
  ],
  'damage is not recorded': [edit('shipping/read-back.ts', 'await recordDamage(store, { damaged });', '')],
  'the shipper takes no snapshot after damage': [
    edit('shipping/shipper.ts', 'this.lookout.findBreak(this.state.history)', 'null'),
  ],
  'listings pass all deleted segments': [
    edit('list-log.ts', 'this.history, this.anchor, before', 'this.history, 0, before'),
  ],
};

/** Few sequences show these faults, so the search for each begins at a seed that does. */
export const FIRST_SEEDS: Readonly<Record<string, number>> = {
  'prune takes a log without a record for garbage': 1789,
  'a restore does not say that the cluster was replaced': 18,
  'a follower that is behind vouches for the backup': 56,
};
