import fs from 'node:fs';
import path from 'node:path';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg, walDirFlag } from '../../cli/flags/common.ts';
import { notLocal, parseHostPath } from '../../cli/flags/host-paths.ts';
import { listScreen } from '../../cli/render/snapshots.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { UnknownStoreError } from '../../engine/errors.ts';
import { openPlaces, type OpenedMember } from '../../engine/places/open.ts';
import { isFile } from '../../engine/system/file-source.ts';
import { parsePlace } from '../../engine/places/place.ts';
import { scratchRoom } from '../../engine/places/unpack-room.ts';
import { isBackupFile, judgeRows, listBackups } from '../../engine/workflows/snapshot/backups.ts';
import { cadenceFindings, snapshotRows, type SnapshotRow } from '../../engine/workflows/snapshot/cadence.ts';
import { encryptionFlags, keysFrom } from '../../cli/flags/encryption.ts';
import type { VerifyOptions } from '../../engine/disk/snapshots/reader.ts';
import { command } from '../../engine/model/command.ts';

export interface SnapshotListData {
  snapshots: SnapshotRow[];
}

export default class SnapshotList extends BaseCommand<SnapshotListData> {
  static override summary = 'List snapshots and backups, and whether they are intact';
  static override description = `Accepts data directories, backup files and directories of backups. It lists the newest
first, with their age, their size and the number of entries written since. Exits 3 if a snapshot is damaged, or if the
log refers to one that is missing.

A data directory can be read over ssh ([user@]host:path). Backups must be on this machine.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> /var/lib/etcd',
    '<%= config.bin %> <%= command.id %> n1 n2 n3 --json',
  ];
  static override strict = false;
  static override args = { place: placeArg({ required: true }) };
  static override flags = { 'wal-dir': walDirFlag, ...encryptionFlags };
  private keys: Pick<VerifyOptions, 'keys'> = {};

  protected async execute(): Promise<Answer<SnapshotListData>> {
    const { argv, flags } = await this.parse(SnapshotList);
    const walDir = flags['wal-dir'] === undefined ? {} : { walDir: flags['wal-dir'] };
    this.keys = keysFrom(flags);
    const nowMs = Date.now();
    const rows: SnapshotRow[] = [];
    const findings: Finding[] = [];
    const words = argv as string[];
    const backups: string[] = [];
    for (const word of words) if (await isBackupFile(argumentPath(word))) backups.push(word);
    const others = words.filter((word) => !backups.includes(word));
    const members =
      others.length === 0
        ? []
        : await openPlaces(others, { depth: 'log', progress: this.progress, ...walDir, ...this.keys });
    let count = 0;
    for (const member of members) {
      const isStranger = member.kind === 'unreadable' && member.error instanceof UnknownStoreError;
      // A member is read over ssh, but backups are verified only where they are stored.
      if (isStranger && parseHostPath(member.path) !== null) throw notLocal('<place>', member.path);
      if ((isStranger || isPackedBackup(member)) && (await this.addBackups(member.path, nowMs, rows, findings)))
        continue;
      count++;
      await collect(member, nowMs, rows, findings, this.keys);
    }
    for (const word of backups) await this.addBackups(argumentPath(word), nowMs, rows, findings);
    const warnings = findings
      .filter((finding) => finding.severity !== 'info')
      .map((finding) =>
        finding.rule === 'member-unreadable' ? `${finding.message}. ${finding.fix}` : finding.message,
      );
    const local = rows.filter((row) => parseHostPath(row.path) === null);
    const suspect = local.find((row) => row.verdict !== 'verified') ?? local[0];
    return {
      data: { snapshots: rows },
      findings,
      next:
        suspect === undefined
          ? []
          : [command('snapshot verify', [pathToVerify(suspect)], givenFlags(encryptionFlags, flags))],
      screen: (style) => listScreen(rows, count, warnings, style),
    };
  }

  private async addBackups(target: string, nowMs: number, rows: SnapshotRow[], findings: Finding[]): Promise<boolean> {
    const found = await listBackups(target, nowMs, { progress: this.progress, makeRoom: scratchRoom, ...this.keys });
    rows.push(...(found?.rows ?? []));
    findings.push(...(found?.findings ?? []));
    return found !== null;
  }
}

async function collect(
  member: OpenedMember,
  nowMs: number,
  rows: SnapshotRow[],
  findings: Finding[],
  options: VerifyOptions,
): Promise<void> {
  if (member.kind === 'unreadable') {
    findings.push(
      finding('member-unreadable', 'error', member.error.message, { member: member.label, fix: member.error.hint }),
    );
    return;
  }
  if (member.kind !== 'reading') {
    findings.push(
      finding('snapshot-evidence', 'info', `${member.path} is evidence: its snapshots are listed there, not here`, {
        member: member.label,
      }),
    );
    return;
  }
  const { report } = member.reading;
  const root = fs.statSync(member.path, { throwIfNoEntry: false })?.isDirectory() ? member.path : null;
  const listed = snapshotRows(report, root, nowMs);
  // Inside an archive a snapshot has no path of its own to verify: the reader's verdict is used.
  const own = root === null ? { rows: listed, findings: [] } : await judgeRows(report, listed, options);
  rows.push(...own.rows);
  findings.push(
    ...member.reading.findings.filter((finding) => finding.rule.startsWith('snap') || finding.rule === 'encrypted'),
    ...own.findings,
    ...cadenceFindings(report, own.rows),
  );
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

/** The path in an argument, without its label. */
function argumentPath(word: string): string {
  return parsePlace(word).path;
}
