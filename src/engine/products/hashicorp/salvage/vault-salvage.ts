// Vault's result is a new vault.db that has applied the whole log. The server could not apply the log itself: it needs
// its keyring first, and gets rotations and OpenBao's transactions wrong (see recover/vault-advance.ts).
import crypto from 'node:crypto';
import path from 'node:path';
import type { Donor, SalvageInputs, SourceDirectory } from '../../../disk/recovery-target.ts';
import { counted } from '../../../model/measure-words.ts';
import type { TermRun } from '../../../model/member-report.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { Hopeless, Salvage } from '../../../model/salvage.ts';
import type { LogPosition } from '../../../model/raft.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { danglingLink, fileState } from '../disk/log-store.ts';
import type { KeptRun, LogRemains } from '../disk/raft-boltdb/log-remains.ts';
import { listKeyChanges } from '../disk/vault-key-changes.ts';
import { type Analysis, hopeless } from './analysis.ts';
import { type Copy, listOtherCopies, listOwnCopies, STATE_FILE } from './copies.ts';
import { ALL_KEYS } from './key-spans.ts';
import { describeFoundEntries, listLostEntries } from './log-losses.ts';
import { LoggedWrites, MAX_LOGGED_WRITES } from './logged-writes.ts';
import { readMemberLog } from './member-log.ts';
import { mergeRows } from './merge-rows.ts';
import { type Patchwork, planPatchwork, type Supplier } from './patchwork.ts';
import { findStateLosses } from './vault-losses.ts';
import { isWithheld } from './vault-records.ts';

/** A rotation of the unseal keys takes at most five entries, between which there may be others. */
const ROTATION_ENTRIES = 16;
const LOST_ENTRIES =
  'The lost entries may have revoked tokens or changed policies. Such changes have to be made again.';
const UNANSWERED_ENTRIES =
  `The only voter answers a write after it is in ${STATE_FILE}. Unless that file is an older copy, no write in the ` +
  'lost entries was acknowledged.';
const NOTHING_APPLIED: LogPosition = { term: 0, index: 0 };

export async function analyseVault(
  { reading }: SourceDirectory,
  layout: RaftLayout,
  { donors, progress }: Omit<SalvageInputs, 'login'>,
): Promise<Analysis | Hopeless> {
  const place = path.join(layout.root, STATE_FILE);
  if (danglingLink(place) !== null) return hopeless(`${STATE_FILE} is a link to a disk that may not be mounted`);
  const file = fileState(place) === 'other' ? place : null;
  const own = file === null ? [] : listOwnCopies(file);
  const found = readLog(reading, layout, own[0]?.applied ?? NOTHING_APPLIED, donors);
  const logged = new LoggedWrites(found.log);
  if (logged.count > MAX_LOGGED_WRITES) return hopeless(`its log holds more than ${MAX_LOGGED_WRITES} writes`);
  if (own.length === 0 && logged.last.index === 0)
    return hopeless(`neither ${STATE_FILE} nor the log shows any entry that the server had reached`);
  let others: Promise<Copy[]> | undefined;
  const listOthers = () => (others ??= listOtherCopies(layout, donors));
  const patchwork = await planPatchwork({ logged, file, own, listOthers, progress });
  if (patchwork === null) return hopeless(`${STATE_FILE} and the log seem to be of different clusters`);
  const state = await findStateLosses({ patchwork, logged, progress });
  if ('reason' in state) return hopeless([state.reason, ...patchwork.refusals].join('. '));

  const { base } = patchwork;
  const last = logged.last.index > base.index ? logged.last : base;
  const lost = findLostEntries(logged, own, { base, last });
  const ranges = [...lost.ranges, ...state.ranges];
  const used = patchwork.suppliers.filter((supplier) => patchwork.slices.some((slice) => slice.supplier === supplier));
  const oldest = patchwork.proven.reduce(
    (least, { applied }) => Math.min(least, applied),
    patchwork.proven[0]?.applied ?? base.index,
  );
  const salvage: Salvage = {
    result: ranges.length + state.keys.length === 0 ? 'exact' : 'partial',
    lastEntry: last,
    method: [
      ...describeSuppliers(patchwork, used),
      ...[...state.guessed].map(
        ([title, rows]) => `Without a proof, ${counted(rows, 'key is', 'keys are')} taken from ${title}.`,
      ),
      ...(logged.last.index > oldest ? [`The writes of entries ${oldest + 1}..${logged.last.index} are applied.`] : []),
      ...describeFoundEntries(found.runs, oldest),
      ...describeChecks(used),
      ...patchwork.refusals.map((refusal) => `${refusal}.`),
    ],
    keys: state.keys,
    ranges,
    losses: [...state.losses, ...lost.losses, ...describeOpenRotation(logged)],
  };
  const configurations = [
    logged.configuration,
    ...[...own, ...used.map(({ copy }) => copy)].map((copy) => copy?.configuration),
  ];
  return {
    salvage,
    digest: digestOf(salvage, patchwork, used, logged),
    donors: donors.filter((donor) => found.donors.includes(donor) || used.some(({ copy }) => copy?.donor === donor)),
    configuration: configurations.flatMap((each) => each ?? []).sort((a, b) => b.index - a.index)[0] ?? null,
    highestTerm: found.log.highestTerm,
    readLog: () => [],
    readState: (put, told) =>
      mergeRows({ patchwork, logged, within: [ALL_KEYS], progress: told }, (row) => {
        if (row.value !== null && !isWithheld(row)) put(Buffer.from(row.key, 'latin1'), row.value);
      }),
  };
}

/** The entries after `base` whose writes the result lacks. It has applied the log up to `last`. */
function findLostEntries(
  logged: LoggedWrites,
  own: readonly Copy[],
  { base, last }: Record<'base' | 'last', LogPosition>,
): Pick<Salvage, 'ranges' | 'losses'> {
  const breaks = logged.breaks.filter(({ to }) => to > base.index);
  const reached = Math.max(last.index, own[0]?.applied.index ?? 0);
  if (reached > last.index) breaks.push({ from: last.index + 1, to: reached });
  const ranges = listLostEntries(
    breaks.map(({ from, to }) => ({ from: Math.max(from, base.index + 1), to })),
    logged.log.isEndKnown ? null : reached,
  );
  if (ranges.length === 0) return { ranges, losses: [] };
  return { ranges, losses: [breaks.length === 0 && isAcknowledgedKept(own) ? UNANSWERED_ENTRIES : LOST_ENTRIES] };
}

/** `runs` is empty for raft-wal, whose reader already finds all that is left. */
function readLog(
  reading: MemberReading,
  layout: RaftLayout,
  applied: LogPosition,
  given: readonly Donor[],
): { log: LogRemains<TermRun>; runs: readonly KeptRun[]; donors: Donor[] } {
  const { log, donors } =
    layout.store === 'raft-boltdb'
      ? readMemberLog(layout, applied, given)
      : { log: readWal(reading, applied), donors: [] };
  // A snapshot from the leader can follow entries that were never committed, and these say nothing about the state.
  const isAbandoned = log.runs.some(
    ({ first, last, term }) => first <= applied.index && applied.index <= last && term < applied.term,
  );
  const runs = log.runs.filter(({ first }) => !isAbandoned || first > applied.index);
  const from = runs[0]?.first ?? Infinity;
  return {
    log: {
      ...log,
      runs,
      entries: (range = {}) =>
        runs.length === 0 ? [] : log.entries({ ...range, from: Math.max(from, range.from ?? 0) }),
    },
    runs: runs.filter((run): run is KeptRun => 'origin' in run),
    donors,
  };
}

function readWal(reading: MemberReading, applied: LogPosition): LogRemains<TermRun> {
  const entries: LogRemains['entries'] = function* (range) {
    for (const record of reading.records(range))
      if (record.type === 'entry' && (record.index <= applied.index || record.term >= applied.term)) yield record;
  };
  const runs: TermRun[] = [];
  for (const { index, term } of entries()) {
    const run = runs.at(-1);
    if (run?.term === term && run.last + 1 === index) run.last = index;
    else runs.push({ term, first: index, last: index });
  }
  const { damage, hardState } = reading.report;
  return { runs, entries, isEndKnown: damage.every(({ tail }) => tail !== null), highestTerm: hardState.currentTerm };
}

/** Whether the member's state is the last one that its server wrote as the only voter. */
function isAcknowledgedKept([newest]: readonly Copy[]): boolean {
  return newest?.reusedAfter === null && newest.configuration?.servers.length === 1;
}

function describeSuppliers({ proven, open }: Patchwork, used: readonly Supplier[]): string[] {
  return [...used, null].flatMap((supplier) => {
    const spans = proven.filter((span) => span.supplier === supplier);
    if (spans.length === 0) return [];
    const part =
      proven.length + open.length === 1
        ? 'All keys are'
        : `${counted(spans.length, 'range of keys is', 'ranges of keys are')}`;
    if (supplier === null) return `${part} taken from the log, which begins with its first entry.`;
    return supplier.copy === null
      ? `${part} taken from ${supplier.title} that hold a value from the log, and so cannot be older than the log.`
      : `${part} taken from ${supplier.title}, which has applied entry ${supplier.copy.applied.index}.`;
  });
}

function describeChecks(used: readonly Supplier[]): string[] {
  if (used.length === 0) return [];
  const matches = Math.max(...used.map(({ facts }) => facts.matches));
  const values = counted(matches, 'value was', 'values were');
  const compared = `Every key that the log has written was compared with it, and ${values} found again.`;
  if (used.every(({ copy }) => copy?.kind === 'backup')) return [compared];
  return [
    'Each page was checked against its parent, and each value for zeros and for bytes of other pages.',
    compared,
    'bbolt has no checksums, so other changes to a value show only when the server decrypts it.',
  ];
}

function describeOpenRotation({ log, last }: LoggedWrites): string[] {
  const change = listKeyChanges(log.entries({ from: Math.max(1, last.index - ROTATION_ENTRIES) })).at(-1);
  if (change === undefined || change.to !== null) return [];
  return [
    `The log may end inside the change of unseal keys from entry ${change.from}. No key would then open the data.`,
  ];
}

function digestOf(
  { method: _, ...losses }: Salvage,
  { slices }: Patchwork,
  used: readonly Supplier[],
  logged: LoggedWrites,
): string {
  const hash = crypto
    .createHash('sha256')
    .update(JSON.stringify([losses, logged.crc, used.map(({ facts }) => facts.crc)]));
  for (const { from, to, page, rank, supplier } of slices)
    hash.update(`${used.indexOf(supplier)} ${typeof page === 'number' ? page : 0} ${rank} ${from}\n${to}\n`);
  return hash.digest('hex');
}
