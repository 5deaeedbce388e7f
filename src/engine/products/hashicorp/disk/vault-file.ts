import path from 'node:path';
import zlib from 'node:zlib';
import { InspectorError, UnreadableError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { StateReport } from '../../../model/member-report.ts';
import type { ReadOptions } from '../../../model/reading.ts';
import type { BoltProblem } from '../../../formats/bbolt/check.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import { ProtobufError } from '../../../formats/protobuf.ts';
import type { BoltBucket } from '../../../formats/bbolt/bucket.ts';
import { lostMetaFindings } from './bolt-findings.ts';
import type { FileSnapshot } from './file-snapshots.ts';
import type { RaftLayout } from './layout.ts';
import { danglingLink, fileState, type StoreParts, describeFailure } from './log-store.ts';
import type { ServerStart } from './program.ts';
import { UNSEAL_KEYS } from './vault-key-changes.ts';
import { LOCK_KEY } from './vault-operations.ts';
import { checkVaultPages, DATA_BUCKET } from './vault-pages.ts';
import { type LastWrite, replayVaultLog, type VaultReplay } from './vault-replay.ts';
import { decodeVaultState } from './vault-state.ts';

const LISTED_PROBLEMS = 5;
const FROM_ELSEWHERE =
  'Recover from another member. If there is none, restore a backup: keep this directory, and run ' +
  commandText('snapshot restore', ['<file>'], { into: '<new directory>', id: '<node_id>', address: '<host:8201>' });
const FROM_THE_LOG =
  'Do not start the server on it. If the other members are intact, replace this one; otherwise recover plan rebuilds ' +
  'vault.db from the log';
const NOT_INITIALIZED = 'The server comes up as a new one that is not initialized';

/** The condition of vault.db. Vault has no snapshot files, and keeps everything that it has applied in this file. */
export interface VaultFile {
  /** The file in the role of a snapshot. Null if it cannot be used, or has applied nothing. */
  snapshot: FileSnapshot | null;
  /** The applied index that it records, even if its content is damaged. */
  appliedIndex: number | null;
  /** Null when its content was not read, or is damaged. */
  state: StateReport | null;
  /** How it affects the start of the server. Null if it does not. */
  start: ServerStart | null;
  /** Why a recovery cannot start from this member. Null if the file is intact, or can be rebuilt from the log. */
  whyNotStartable: string | null;
  findings: Finding[];
}

/** Why the file cannot be used. */
interface Loss {
  rule: `vault-state-${'missing' | 'unreadable' | 'damaged' | 'differs' | 'older'}`;
  /** Completes "vault.db ". */
  what: string;
  details: { message: string; byteOffset: number | null }[];
  starts: false | null;
  /** Set when the log must not be used to rebuild the file, however complete it is. */
  bar?: { reason: string; fix: string };
}

const SOUND: VaultFile = {
  snapshot: null,
  appliedIndex: null,
  state: null,
  start: null,
  whyNotStartable: null,
  findings: [],
};

/** Reads every page of vault.db, unless `options.depth` is `log`, and compares the content with the log. */
export function readVaultFile(layout: RaftLayout, file: string, parts: StoreParts, options: ReadOptions): VaultFile {
  const place = path.join(layout.root, file);
  if (!isFile(place) && layout.raft === '') return withoutDirectory(file);
  if (fileState(place) !== 'other') return lost(file, absence(place, file), replayLog(parts), null);
  let snapshot: FileSnapshot | null = null;
  try {
    using source = FileSource.open(place, file);
    parts.files.push(source); // a lock on this file alone also means a running server
    const bolt = BoltFile.open(source);
    snapshot = decodeVaultState(source, bolt);
    if (options.depth === 'log') return { ...SOUND, snapshot, appliedIndex: snapshot?.index ?? null };
    return readContent({ source, bolt, snapshot }, parts, options);
  } catch (error) {
    if (!(error instanceof InspectorError || error instanceof ProtobufError)) throw error;
    return lost(file, unreadable(file, error), replayLog(parts), snapshot?.index ?? null);
  }
}

function replayLog(parts: StoreParts, applied = 0): VaultReplay {
  return replayVaultLog(parts.log?.records({}, false) ?? [], applied);
}

function readContent(
  { source, bolt, snapshot }: { source: FileSource; bolt: BoltFile; snapshot: FileSnapshot | null },
  parts: StoreParts,
  options: ReadOptions,
): VaultFile {
  const file = source.name;
  const appliedIndex = snapshot?.index ?? null;
  const applied = appliedIndex ?? 0;
  const replay = replayLog(parts, applied);
  const { pages, differing, isExact } = examinePages(bolt, snapshot, replay, options);
  const state = { revision: null, keys: null, hash: null, bytes: source.size };
  const sound = { ...SOUND, snapshot, appliedIndex, state };
  // A running server reuses pages while they are read, which looks like damage.
  if (bolt.movedOn()) {
    const message = `${file} changed while it was read, so its content was not checked`;
    const fix = 'Stop the server and run the command again';
    return { ...sound, findings: [finding('state-not-read', 'warn', message, { file, namesPlace: true, fix })] };
  }
  if (pages.problems.length > 0)
    return lost(file, damaged(file, pages.problems, pages.stopsOpening), replay, sound.appliedIndex);
  if (differing.length > 0) return lost(file, contradicted(file, differing), replay, sound.appliedIndex);
  if (snapshot === null && replay.behind.commands > 0)
    return lost(file, emptiness(file, 'holds no data'), replay, null);
  const lag = snapshot && vaultLag(snapshot, replay, parts.stable.lastVoteTerm !== null);
  if (lag?.isFault && replay.whyIncomplete === null) return lost(file, older(file, lag), replay, applied);
  const isNeeded = replay.zeroed !== null && replay.zeroed.index > applied;
  return {
    ...sound,
    state: { ...state, keys: pages.keys, hash: isExact ? pages.hash : null },
    ...((isNeeded || lag?.isFault) && { start: { starts: null, says: null } }),
    ...(isNeeded && {
      whyNotStartable: `entry ${replay.zeroed?.index} is damaged, and ${file} has not applied it yet`,
    }),
    findings: [...lostMetaFindings(file, bolt), ...zeroedFindings(replay, isNeeded), ...lagFindings(file, lag)],
  };
}

/** Checks the pages, and compares them with the log. That is left out if only parts of the file have been fetched. */
function examinePages(bolt: BoltFile, snapshot: FileSnapshot | null, replay: VaultReplay, { progress }: ReadOptions) {
  if (bolt.source.partial !== null)
    return { pages: { problems: [], stopsOpening: false, keys: null, hash: null }, differing: [], isExact: false };
  const pages = checkVaultPages(bolt, bolt.source.name, progress);
  const isSound = pages.problems.length === 0;
  const differing = isSound && snapshot !== null ? differingKeys(bolt, snapshot, replay) : [];
  return { pages, differing, isExact: isSound && !mayBeAhead(bolt, snapshot?.index ?? 0, replay) };
}

/** The entries that vault.db claims to have applied but whose writes it lacks. */
function differingKeys(bolt: BoltFile, applied: FileSnapshot, replay: VaultReplay): number[] {
  const bucket = bolt.bucket(DATA_BUCKET);
  const differing = listComparable(applied, replay).filter((write) => differsFromLog(bucket, write));
  return differing.map(([, { index }]) => index).sort((a, b) => a - b);
}

/** The writes that vault.db has to hold. Only the last write of a key counts. */
export function listComparable(
  applied: FileSnapshot,
  { writes, disputed, termAt }: VaultReplay,
): [string, LastWrite][] {
  // After a snapshot from the leader, the log may end earlier, or with uncommitted entries of an older term.
  if (termAt === null || termAt < applied.term) return [];
  return [...writes].filter(([key, { index }]) => index <= applied.index && !disputed.has(key));
}

export function differsFromLog(bucket: BoltBucket | null, [key, { crc }]: [string, LastWrite]): boolean {
  const stored = storedCrc(bucket, key);
  // A recovered copy has no lock until its server becomes active.
  return stored !== crc && !(key === LOCK_KEY && stored === null);
}

/**
 * When it takes a snapshot, Vault stores the index at which the snapshot began, although it may have applied more
 * since. Such a state cannot be compared with that of another member.
 */
function mayBeAhead(bolt: BoltFile, applied: number, { writes }: VaultReplay): boolean {
  const bucket = bolt.bucket(DATA_BUCKET);
  for (const [key, { index, crc }] of writes) if (index > applied && storedCrc(bucket, key) === crc) return true;
  return false;
}

function storedCrc(bucket: BoltBucket | null, key: string): number | null {
  const value = bucket?.get(Buffer.from(key, 'latin1')) ?? null;
  return value && zlib.crc32(value);
}

function zeroedFindings({ zeroed }: VaultReplay, isNeeded: boolean): Finding[] {
  if (zeroed === null) return [];
  const { index, file, byteOffset } = zeroed;
  const message = `a value in entry ${index} is partly overwritten with zeros`;
  const fix = isNeeded
    ? 'Do not start the server on it. Recover from another member if there is one'
    : 'This member has applied the entry already. Replace it before a new member copies its log';
  return [finding('log-value-zeroed', isNeeded ? 'error' : 'warn', message, { file, byteOffset, fix })];
}

/** For a file that is kept because the log has every entry after it, but not enough to rebuild it. */
function lagFindings(file: string, lag: VaultLag | null): Finding[] {
  if (lag === null) return [];
  const applies = `applies the rest after it is unsealed with the keys that were valid when ${file} was written`;
  const fix = lag.isFault
    ? `Use the newer ${file} or another member if there is one. Otherwise the server ${applies}`
    : `The server ${applies}`;
  const severity = lag.isFault ? 'error' : 'warn';
  return [finding('vault-state-behind', severity, `${file} ${lag.what}`, { file, namesPlace: true, fix })];
}

function older(file: string, { what }: VaultLag): Loss {
  return { rule: 'vault-state-older', what, details: [{ message: `${file} ${what}`, byteOffset: null }], starts: null };
}

/** A copy of only the log can be inspected, and is not damaged. */
function withoutDirectory(file: string): VaultFile {
  const whyNotStartable = `this is only the log of a server: name the data directory, which holds ${file} and raft/`;
  return { ...SOUND, start: { starts: null, says: null }, whyNotStartable };
}

function absence(place: string, file: string): Loss {
  if (fileState(place) === 'empty') return emptiness(file, 'is empty');
  const target = danglingLink(place);
  if (target === null) return { ...emptiness(file, 'is missing'), rule: 'vault-state-missing' };
  const what = `is a link to ${target}, which does not exist`;
  return {
    rule: 'vault-state-missing',
    what,
    details: [{ message: `${file} ${what}`, byteOffset: null }],
    starts: null,
    bar: { reason: 'its disk may not be mounted', fix: `Mount what belongs at ${target}, and check again` },
  };
}

function emptiness(file: string, what: string): Loss {
  const details = [{ message: `${file} ${what}. ${NOT_INITIALIZED}`, byteOffset: null }];
  return { rule: 'vault-state-unreadable', what, details, starts: null };
}

function unreadable(file: string, error: InspectorError | ProtobufError): Loss {
  const { problem, byteOffset } = describeFailure(error);
  const details = [{ message: `${file} cannot be read: ${problem}`, byteOffset: byteOffset ?? 0 }];
  const loss: Loss = { rule: 'vault-state-unreadable', what: 'cannot be read', details, starts: false };
  if (!(error instanceof UnreadableError)) return loss;
  const fix = `Find out why ${file} cannot be read, and check again. If it is lost, move it out of the directory`;
  return { ...loss, starts: null, bar: { reason: 'its content may still be intact', fix } };
}

function damaged(file: string, problems: readonly BoltProblem[], stopsOpening: boolean): Loss {
  const details = problems
    .slice(0, LISTED_PROBLEMS)
    .map(({ problem, byteOffset }) => ({ message: `${file} is damaged: ${problem}`, byteOffset }));
  return { rule: 'vault-state-damaged', what: 'is damaged', details, starts: stopsOpening ? false : null };
}

function contradicted(file: string, indexes: readonly number[]): Loss {
  const keys = indexes.length === 1 ? '1 key differs' : `${indexes.length} keys differ`;
  const message =
    `${file} does not hold what the log wrote: ${keys}, the first from entry ${indexes[0]}. ` +
    'One of the two files is damaged, or comes from another cluster';
  const fix =
    'Recover from another member. If there is none, work on a copy: move the file that you do not trust out of it ' +
    `(${file}, or the log in raft/), and run recover pick on the copy. Otherwise restore a backup`;
  return {
    rule: 'vault-state-differs',
    what: 'and the log contradict each other',
    details: [{ message, byteOffset: null }],
    starts: null,
    bar: { reason: 'neither has checksums that would show which is right', fix },
  };
}

function lost(file: string, loss: Loss, replay: VaultReplay, appliedIndex: number | null): VaultFile {
  const end = replay.last?.index ?? 0;
  const tooShort = end < (appliedIndex ?? 0) ? `the log ends at ${end}, before entry ${appliedIndex}` : null;
  const obstacle = loss.bar?.reason ?? replay.whyIncomplete ?? tooShort;
  const fix = loss.bar?.fix ?? (obstacle === null ? FROM_THE_LOG : FROM_ELSEWHERE);
  return {
    ...SOUND,
    appliedIndex,
    start: { starts: loss.starts, says: null },
    whyNotStartable: obstacle && `${file} ${loss.what}, and it cannot be rebuilt because ${obstacle}`,
    findings: loss.details.map(({ message, byteOffset }) =>
      finding(loss.rule, 'error', message, { file, byteOffset, namesPlace: byteOffset === null, fix }),
    ),
  };
}

/** A server that becomes active applies its whole log, and then writes at least this many entries. */
const COMMANDS_OF_AN_ACTIVE_SERVER = 8;
/** Far more commands than Vault ever has pending (physical.DefaultParallelOperations is 128). */
const MAX_WAITING_COMMANDS = 1024;
const NOTEWORTHY_COMMANDS = 64;

/** How far vault.db is behind the log. */
export interface VaultLag {
  /** Set when the two files cannot be started together, or cannot be from the same moment. */
  isFault: boolean;
  /** Completes "vault.db ". */
  what: string;
}

/**
 * Returns null if the lag is normal for a server that was stopped under load. The log has no commit index, so an older
 * copy of vault.db can be told from a follower that was catching up only if the server is the only voter.
 */
function vaultLag(applied: FileSnapshot, { behind, writes, last }: VaultReplay, hasVoted: boolean): VaultLag | null {
  const distance = `it has applied entry ${applied.index}, and the log goes on to ${last?.index}`;
  if (UNSEAL_KEYS.some((key) => (writes.get(key)?.index ?? 0) > applied.index))
    return { isFault: true, what: `does not have the newest unseal keys: ${distance}` };
  const isAlone = applied.servers?.length === 1 && !behind.hasConfiguration;
  // An only voter that has never voted has never run. It was restored with a log, which it has yet to apply.
  if (isAlone && !hasVoted) return null;
  const hasServedSince = behind.lastTerm > applied.term && behind.inLastTerm >= COMMANDS_OF_AN_ACTIVE_SERVER;
  if (isAlone && (hasServedSince || behind.commands > MAX_WAITING_COMMANDS))
    return { isFault: true, what: `is an older copy than the log: ${distance}` };
  if (!hasServedSince && behind.commands < NOTEWORTHY_COMMANDS) return null;
  return { isFault: false, what: `is an older copy, or its server was catching up: ${distance}` };
}
