import fs from 'node:fs';
import path from 'node:path';
import type { Progress } from '../../engine/model/reading.ts';
import { BIND_MOUNT_DATA_AND_WAL } from '../../engine/disk/recovery-description.ts';
import { CONFIGURED_ID_UNKNOWN } from '../../engine/sites/paths/configured-id.ts';
import type { OpenedMember } from '../../engine/sites/paths/open.ts';
import type { OperatorFacts } from '../../engine/cluster/pick/facts.ts';
import { compareDisks, surveyDisks, type SurveyedDisk } from '../../engine/cluster/pick/open-survey.ts';
import { type Backup, withBackups } from '../../engine/cluster/pick/backups.ts';
import { examine } from '../../engine/cluster/pick/pick.ts';
import type { PickOutcome } from '../../engine/cluster/pick/pick-outcome.ts';
import {
  openNamed,
  placeFlags,
  type PlaceFlagValues,
  refuseUnpermitted,
  refuseUnreached,
  wrongPlaces,
} from '../flags/places.ts';
import { keysFrom } from '../flags/encryption.ts';
import { hashKey, type Redaction } from '../frame/escape.ts';
import type { LogPosition } from '../../engine/model/raft.ts';
import { NoSourceError, RefusedError, UsageError } from '../../engine/errors.ts';
import { flagsIn, givenFlags, splitCommas, type Values } from '../flags/common.ts';
import type { MemberReport } from '../../engine/model/member-report.ts';
import { hasRestorableDb, findRestorableSnapshot, adviceFromFindings } from '../../engine/cluster/pick/advice.ts';
import { storeNamed } from '../../engine/products/index.ts';
import { isFile } from '../../engine/system/file-source.ts';
import { whichCluster } from '../../engine/cluster/pick/lineage.ts';
import { UNVERIFIED } from '../../engine/operations/restore/restore.ts';
import { command, type Command, shellCommand } from '../../engine/model/command.ts';
import { type Evidence } from '../../engine/model/evidence.ts';
import { freeName } from '../../engine/system/new-file.ts';

const { count, text, list, toggle } = flagsIn('WHAT YOU KNOW');

/** Facts that the operator knows and the data does not show. Every command that chooses a source takes them. */
export const factFlags = {
  'allow-learner': toggle('Allow a learner as the source'),
  'allow-removed': toggle('Allow a member that was removed from its cluster as the source'),
  'cluster-id': text('<id>', 'The cluster to recover, when the data is from several'),
  'seen-revision': count(0, 'Highest revision that a client or your monitoring has seen'),
  'seen-commit': count(0, 'Highest commit index that your monitoring has seen'),
  acked: list('<term:index>', 'Term and index of a write that a client saw acknowledged'),
  restored: list(
    '<label>',
    'Treat the data of this member as an old or restored copy: it can be the source, but proves nothing about loss',
  ),
  attest: list(
    'no-membership-change',
    'Declare that the data contains the latest membership change, and that no later one was started',
    ['no-membership-change'],
  ),
  voters: count(1, 'Number of voters, if the membership cannot be read from the data'),
  dead: text('<a,b>', 'Members that will not come back'),
  id: list('<label>=<server id>', 'The server that this data belongs to, if the data does not say'),
};

export type FactFlagValues = Values<typeof factFlags>;
type PickFlagValues = FactFlagValues & PlaceFlagValues;

/** The flags with which a suggested command arrives at the same source. */
export function pickFlags(flags: PickFlagValues) {
  return { ...givenFlags(placeFlags, flags), ...givenFlags(factFlags, flags) };
}

/**
 * The flags as facts.
 * @throws {UsageError} On a malformed position or id, or a label that no place has.
 */
function factsFrom(flags: FactFlagValues, labels: readonly string[]): OperatorFacts {
  const ids: Record<string, string> = {};
  for (const word of flags.id ?? []) {
    const at = word.indexOf('=');
    if (at < 1 || at === word.length - 1)
      throw new UsageError(
        `--id ${word} is not <label>=<server id>`,
        'Write the label, then the id: --id n1=<server id>. recover pick --explain lists the ids',
      );
    ids[known(word.slice(0, at), '--id', labels)] = word.slice(at + 1);
  }
  return {
    clusterId: flags['cluster-id'],
    allowLearner: flags['allow-learner'] === true,
    allowRemoved: flags['allow-removed'] === true,
    seenRevision: flags['seen-revision'],
    seenCommit: flags['seen-commit'],
    acked: (flags.acked ?? []).map(positionFrom),
    restored: (flags.restored ?? []).map((label) => known(label, '--restored', labels)),
    noMembershipChange: (flags.attest ?? []).includes('no-membership-change'),
    ids,
    voters: flags.voters,
    dead: splitCommas([flags.dead ?? '']),
  };
}

function positionFrom(word: string): LogPosition {
  const [term, index] = /^\d+:\d+$/.test(word) ? word.split(':').map(Number) : [];
  if (Number.isSafeInteger(term) && Number.isSafeInteger(index))
    return { term: term as number, index: index as number };
  throw new UsageError(`--acked ${word} is not <term>:<index>`, 'Write it like this: --acked 7:48211');
}

function known(label: string, flag: string, labels: readonly string[]): string {
  if (labels.includes(label)) return label;
  throw new UsageError(`${flag} ${label}: no member here has that name`, `Names here: ${labels.join(', ')}`);
}

/** The members that were read, and the result of ranking them. */
export interface SurveyedPick {
  opened: OpenedMember[];
  disks: SurveyedDisk[];
  evidences: Evidence[];
  facts: OperatorFacts;
  outcome: PickOutcome;
  /** The snapshot files among the places. */
  backups: Backup[];
}

/**
 * Reads the places and picks a source: the first half of every command that ends in a plan.
 * @param options.need `records` if the files themselves are needed later, so that evidence is not enough.
 * @param options.takesBackups What a snapshot file is taken for, if it is not a wrong place. A `donor` is not ranked.
 */
export async function surveyAndPick(
  words: string[],
  flags: PickFlagValues & { redact: Redaction },
  {
    need,
    progress,
    tool,
    takesBackups,
  }: { need: 'report' | 'records'; progress: Progress; tool: string; takesBackups?: 'candidate' | 'donor' },
): Promise<SurveyedPick> {
  const { redact } = flags;
  const named = await openNamed(words, flags, {
    progress,
    need,
    joinsLog: need === 'records',
    command: 'recover pick',
  });
  refuseUnpermitted(named);
  const { members: opened, backups } =
    takesBackups && named.some(({ kind }) => kind === 'unreadable')
      ? await (await import('./backups.ts')).separateBackups(named, { progress, ...keysFrom(flags) })
      : { members: named, backups: [] };
  const [error] = wrongPlaces(opened.length === 0 ? named : opened) ?? [];
  if (error !== undefined && need === 'records')
    throw new NoSourceError(error.message, error.hint, { next: error.next });
  const facts = factsFrom(
    flags,
    opened.map((member) => member.label),
  );
  const disks = await surveyDisks(opened, { tool, ...(redact === 'all' ? { showKey: hashKey } : {}) });
  const evidences = disks.map((disk) => disk.evidence);
  const pairs = compareDisks(disks);
  const showKey = (key: string): string => (redact === 'all' && !key.startsWith('sha256:') ? hashKey(key) : key);
  const examined = examine(evidences, facts, { pairs, showKey });
  const continued =
    backups.length === 0 || takesBackups === 'donor'
      ? []
      : await (await import('./backups.ts')).withReplay(backups, disks, examined, { progress, ...keysFrom(flags) });
  const outcome = { ...examined, report: withBackups(examined, continued, facts) };
  // A host that was not reached may hold the source, so it is too early to say that there is none.
  if (outcome.report.source === null && !outcome.isMixed && outcome.histories.length === 0) refuseUnreached(opened);
  const surveyed = { opened, disks, evidences, facts, outcome, backups };
  if (need === 'records') {
    refuseUnknownId(surveyed);
    const next = await restoreInsteadOfPlan(surveyed);
    if (next.length > 0)
      throw new RefusedError(
        'no-data-directory',
        `${outcome.report.source} has its database but no log, and a recovery needs both`,
        'If the log is lost, restore the database: what was written after it is lost then. If the log is elsewhere, name ' +
          `one directory that has both, as data/ and wal/:\n${BIND_MOUNT_DATA_AND_WAL}`,
        { next },
      );
  }
  return surveyed;
}

/** The part of a request for a plan that comes from the survey. */
export function planBasis({ disks, outcome, facts }: SurveyedPick) {
  return { disks, report: outcome.report, facts, dead: [...(facts.dead ?? [])] };
}

/** A server whose settings give it an id that the cluster does not know would not find itself in the result either. */
function refuseUnknownId({ outcome: { findings, report }, facts }: SurveyedPick): void {
  const found = findings.find(({ rule, member }) => rule === CONFIGURED_ID_UNKNOWN && member === report.source);
  if (found === undefined || facts.ids?.[report.source ?? ''] !== undefined) return;
  throw new RefusedError('server-id-not-in-configuration', found.message, found.fix);
}

/** The command that restores the source's database, if that is all that is left of it on this machine. */
export async function restoreInsteadOfPlan({ disks, outcome }: SurveyedPick): Promise<Command[]> {
  const source = disks.find(({ evidence }) => evidence.report.label === outcome.report.source);
  if (source?.place?.isOriginal !== true) return [];
  const { report } = source.evidence;
  const { traits, recovery } = storeNamed(report.store);
  if (traits.lastResort !== 'state-file' || report.log.entries > 0 || report.state?.hash == null) return [];
  return (await recovery.findDataRoot(source.place.directory)) === null ? restoreDatabase(report) : [];
}

/**
 * The command that makes a new cluster from an etcd database or a snapshot of the embedded engine, for when no disk can
 * be the source. It names the most recent one, if that is on this machine.
 */
export function restoreCommands({ report, surveys }: Pick<PickOutcome, 'report' | 'surveys'>): Command[] {
  if (report.source !== null) return [];
  const reports = surveys.map(({ evidence }) => evidence.report);
  return [...ofDatabase(reports), ...ofSnapshot(reports)];
}

function ofSnapshot(reports: readonly MemberReport[]): Command[] {
  const found = reports.flatMap((report) => {
    const snapshot = findRestorableSnapshot(report);
    return snapshot === undefined ? [] : { ...snapshot, root: report.path.replace(/\/+$/, '') };
  });
  const [newest] = found.sort((a, b) => b.index - a.index);
  if (newest === undefined || !fs.existsSync(path.join(newest.root, newest.file))) return [];
  return [command('snapshot restore', [path.join(newest.root, newest.file)], { into: `${newest.root}-restored` })];
}

function ofDatabase(reports: readonly MemberReport[]): Command[] {
  const whole = reports.filter(hasRestorableDb);
  whole.sort((a, b) => (b.appliedIndex ?? 0) - (a.appliedIndex ?? 0));
  return whole.slice(0, 1).flatMap(restoreDatabase);
}

function restoreDatabase(member: MemberReport): Command[] {
  const place = path.posix.dirname(member.snapshots[0]?.file ?? 'member/snap/db');
  const db = [path.join(member.path, place, 'db'), member.path].find(isFile);
  if (db === undefined) return [];
  // The new directory must not be inside the old one.
  const root = member.path.replace(/\/+$/, '').replace(/(?<=.)\/member(?:\/snap(?:\/db)?)?$/, '');
  const members = member.confState?.members ?? [];
  const own = members.length === 1 ? members[0] : members.find((info) => info.id === member.memberId);
  return [
    command('snapshot restore', [db], {
      into: `${root}-restored`,
      name: own?.name,
      address: own?.addresses,
      override: UNVERIFIED,
    }),
  ];
}

/** @throws {NoSourceError} With the command that says why. */
export function refuseWithoutSource(outcome: PickOutcome, places: string[], flags: PickFlagValues): void {
  const { report, refused, isMixed, clusters } = outcome;
  if (report.source !== null) return;
  // With a single disk, its own reason is short enough.
  const only = report.ranking.length === 1 ? report.ranking[0] : undefined;
  const why = only?.disqualified == null ? refused : `${only.label} ${only.disqualified}`;
  const message = `there is no source to recover from: ${why ?? 'no data qualifies'}`;
  if (isMixed) throw new NoSourceError(message, whichCluster(clusters));
  const restore = restoreCommands(outcome);
  const ways = outcome.surveys.flatMap(adviceFromFindings);
  throw new NoSourceError(
    message,
    restore.length === 0
      ? ways.join('. ') || 'See the reason for each'
      : 'See the reason for each, or restore from what is left',
    { next: [command('recover pick', places, { ...pickFlags(flags), explain: true }), ...restore] },
  );
}

/**
 * The command that renames a `peers.json` in the source. No plan is made while that file exists, and many servers do
 * not
 * start with a wrong one. Empty if there is no such file on this machine.
 */
export function movePeersFile({ report, surveys, findings }: PickOutcome): Command[] {
  const place = surveys.find(({ member }) => member.label === report.source)?.evidence.report.path;
  const found = findings.find(
    ({ member, file }) => member === report.source && file !== null && path.posix.basename(file) === 'peers.json',
  );
  if (place === undefined || found?.file == null) return [];
  // File names are relative to the data directory, but the operator may have given its Raft subdirectory.
  const file = [place, path.dirname(place)]
    .map((at) => path.join(at, found.file ?? ''))
    .find((text) => fs.existsSync(text));
  // `mv -n` would do nothing where the name is taken.
  return file === undefined ? [] : [shellCommand('mv', '-n', file, freeName(`${file}.moved`))];
}
