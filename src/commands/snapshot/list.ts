import fs from 'node:fs';
import path from 'node:path';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg, profileFlag, walDirFlag } from '../../cli/flags/common.ts';
import { hostErrors, withRights } from '../../cli/flags/places.ts';
import { HostError } from '../../engine/sites/host.ts';
import type { ReadOptions } from '../../engine/model/reading.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { fetchCopy, withNames } from '../../engine/sites/paths/remote-files.ts';
import { listScreen, unreadLines } from '../../cli/render/snapshots.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { EXIT, InspectorError, UnknownStoreError } from '../../engine/errors.ts';
import { openPlaces, type OpenedMember } from '../../engine/sites/paths/open.ts';
import { isDirectory, isFile } from '../../engine/system/file-source.ts';
import { parsePlace } from '../../engine/sites/paths/place.ts';
import { scratchRoom } from '../../engine/sites/paths/unpack-room.ts';
import { isBackupFile, judgeRows, listBackups } from '../../engine/operations/snapshot/backups.ts';
import { cadenceFindings, snapshotRows, type SnapshotRow } from '../../engine/operations/snapshot/cadence.ts';
import { UNREACHED } from '../../engine/operations/snapshot/verify-all.ts';
import { ageFindings, withShownTime } from '../../engine/operations/snapshot/age.ts';
import { recordedAgeFlags } from '../../cli/flags/snapshot-age.ts';
import { encryptionFlags } from '../../cli/flags/encryption.ts';
import { command } from '../../engine/model/command.ts';
import { warnOfRepositories } from '../../engine/operations/replay/repository-as-source.ts';
import { readOptions, repoFlag, requireFileOrRepo } from '../../cli/data/flags.ts';
import type { RepositoryData } from '../../cli/data/repository.ts';

export interface SnapshotListData {
  snapshots: SnapshotRow[];
}

export default class SnapshotList extends BaseCommand<SnapshotListData | RepositoryData> {
  static override summary = 'List snapshots and backups, and whether they are intact';
  static override description = `Accepts data directories, backup files and directories of backups. It lists the newest
first, with their age, their size and the number of entries written since. Exits 3 if a snapshot is damaged, or if the
log refers to one that is missing.

A [user@]host:path is copied over ssh to a temporary directory, and verified there.

With --repo, it shows the ranges of time that a backup repository can restore. That needs no key.`;
  static override examples = ['--repo s3://backups/etcd', 'etcd-1:/var/lib/etcd', '/backups/*.snap --json'];
  static override commonFlags = ['repo', 'json'];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = {
    'wal-dir': walDirFlag,
    repo: repoFlag,
    profile: profileFlag,
    ...recordedAgeFlags,
    ...encryptionFlags,
  };

  protected async execute(): Promise<Answer<SnapshotListData | RepositoryData>> {
    const { argv, flags } = await this.parse(SnapshotList);
    requireFileOrRepo(argv.length > 0, flags);
    if (flags.repo !== undefined) return (await import('../../cli/data/repository.ts')).listRepository(flags.repo);
    const options = readOptions(flags, this.progress);
    const nowMs = Date.now();
    const { words, names, errors } = await copyRemote(argv as string[], flags['wal-dir'] !== undefined);
    const { rows, findings, count, isUnreached, retry } = await withNames(names, () =>
      listPlaces(words, nowMs, options),
    );
    for (const error of errors)
      findings.push(
        finding(error instanceof HostError ? UNREACHED : 'member-unreadable', 'error', error.message, {
          fix: error.hint,
        }),
      );
    const guessed = ageFindings(rows, nowMs);
    findings.push(...warnOfRepositories(argv as string[]), ...guessed);
    const warnings = findings
      .filter((finding) => finding.severity !== 'info' && finding.rule !== UNREACHED)
      .map((finding) =>
        finding.rule === 'member-unreadable' ? `${finding.message}. ${finding.fix}` : finding.message,
      );
    const suspect = rows.find((row) => row.verdict !== 'verified') ?? rows[0];
    return {
      data: { snapshots: rows.map(withShownTime) },
      findings,
      exits: [
        ...(isUnreached || errors.some((error) => error instanceof HostError) ? [EXIT.unreachable] : []),
        ...(flags['require-recorded-age'] && guessed.length > 0 ? [EXIT.unverifiable] : []),
      ],
      next:
        suspect === undefined
          ? retry
          : [...retry, command('snapshot verify', [pathToVerify(suspect)], givenFlags(encryptionFlags, flags))],
      screen: (style) => [
        ...unreadLines(findings, style),
        ...listScreen(
          rows,
          count,
          warnings,
          style,
          findings.some(({ rule }) => rule === 'member-unreadable'),
        ),
      ],
    };
  }
}

type Listed = { rows: SnapshotRow[]; findings: Finding[] };

async function listPlaces(words: readonly string[], nowMs: number, options: Omit<ReadOptions, 'depth'>) {
  const backupsAt = (place: string) => listBackups(place, nowMs, { ...options, makeRoom: scratchRoom });
  const backups: string[] = [];
  for (const word of words) if (await isBackupFile(parsePlace(word).path)) backups.push(word);
  const others = words.filter((word) => !backups.includes(word));
  const members = await openPlaces(others, { depth: 'log', ...options });
  const listed: (Listed | null)[] = [];
  let count = 0;
  for (const member of members) {
    const isStranger = member.kind === 'unreadable' && member.error instanceof UnknownStoreError;
    const found = isStranger || isPackedBackup(member) ? await backupsAt(member.path) : null;
    if (found === null) count++;
    listed.push(found ?? (await listMember(member, nowMs, options)));
  }
  for (const word of backups) listed.push(await backupsAt(parsePlace(word).path));
  const rows = listed.flatMap((each) => each?.rows ?? []);
  const findings = listed.flatMap((each) => each?.findings ?? []);
  return { rows, findings, count, isUnreached: hostErrors(members).length > 0, retry: withRights(members) };
}

/**
 * Replaces each `host:path` with a local copy, which may turn out to be a member or backups.
 * @param hasWalDir Only members have a WAL, and `openPlaces` copies it with them.
 * @throws {HostError} If no place is left.
 */
async function copyRemote(given: readonly string[], hasWalDir: boolean) {
  const names = new Map<string, string>();
  const labels = new Map<string, string>();
  const errors: InspectorError[] = [];
  const copies = await Promise.all(
    given.map(async (word) => {
      const { label, path: shown } = parsePlace(word);
      const place = hasWalDir ? null : parseHostPath(shown);
      if (place === null) return [word];
      try {
        const copy = await fetchCopy(place);
        names.set(copy, shown.replace(/(?<=[^:])\/+$/, ''));
        // A member without a name of its own would be called after the temporary directory.
        if (isDirectory(copy)) labels.set(path.basename(copy), shown);
        return [label === null ? copy : `${label}=${copy}`];
      } catch (error) {
        if (!(error instanceof InspectorError)) throw error;
        errors.push(error);
        return [];
      }
    }),
  );
  const words = copies.flat();
  if (words.length === 0 && errors[0] instanceof HostError) throw errors[0];
  return { words, names: new Map([...names, ...labels]), errors };
}

async function listMember(member: OpenedMember, nowMs: number, { keys }: ReadOptions): Promise<Listed> {
  if (member.kind === 'unreadable') {
    const { message, hint: fix } = member.error;
    return { rows: [], findings: [finding('member-unreadable', 'error', message, { member: member.label, fix })] };
  }
  if (member.kind !== 'reading') {
    const message = `${member.path} is evidence: its snapshots are listed there, not here`;
    return { rows: [], findings: [finding('snapshot-evidence', 'info', message, { member: member.label })] };
  }
  const { report } = member.reading;
  const root = fs.statSync(member.path, { throwIfNoEntry: false })?.isDirectory() ? member.path : null;
  const listed = snapshotRows(report, root, nowMs);
  // Inside an archive a snapshot has no path of its own to verify: the reader's verdict is used.
  const own = root === null ? { rows: listed, findings: [] } : await judgeRows(report, listed, keys ? { keys } : {});
  const read = member.reading.findings.filter(({ rule }) => rule.startsWith('snap') || rule === 'encrypted');
  return { rows: own.rows, findings: [...read, ...own.findings, ...cadenceFindings(report, own.rows)] };
}

/** Returns true for a local archive in which the only Raft data is a database without a log, which is a backup. */
function isPackedBackup(member: OpenedMember): boolean {
  if (member.kind !== 'reading' || member.isOriginal || !isFile(member.path)) return false;
  const { log, snapshots, state } = member.reading.report;
  return isFile(member.directory) && state !== null && log.entries === 0 && snapshots.length === 0;
}

/** The row of a member's snapshot inside an archive has the path of the archive. `snapshot verify` can look inside. */
function pathToVerify({ member, path: place, file }: SnapshotRow): string {
  const isInside = member !== null && !place.endsWith(file) && isFile(place);
  return isInside ? path.join(place, file) : place;
}
