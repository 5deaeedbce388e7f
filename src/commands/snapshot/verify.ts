import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { durationFlag, givenFlags, profileFlag, snapshotArg, textFlag } from '../../cli/flags/common.ts';
import { unreadLines, verifyScreen } from '../../cli/render/snapshots.ts';
import { UNCONFIRMED } from '../../engine/disk/snapshots/check-list.ts';
import { EXIT, type ExitCode, UsageError } from '../../engine/errors.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { SnapshotFileReport } from '../../engine/model/snapshot-file.ts';
import { openPlaces, type OpenedMember } from '../../engine/sites/paths/open.ts';
import { SNAPSHOT_FORMATS } from '../../engine/products/index.ts';
import { scratchRoom } from '../../engine/sites/paths/unpack-room.ts';
import type { ComparedMember } from '../../engine/operations/snapshot/against.ts';
import { MEMBER_NOT_WHOLE, UNREACHED, verifyAll } from '../../engine/operations/snapshot/verify-all.ts';
import { AGE_UNKNOWN, TOO_OLD, withShownTime } from '../../engine/operations/snapshot/age.ts';
import { recordedAgeFlags } from '../../cli/flags/snapshot-age.ts';
import { encryptionFlags, keysFrom } from '../../cli/flags/encryption.ts';
import { command, type Command } from '../../engine/model/command.ts';
import { LOG_NOT_READ, warnOfRepositories } from '../../engine/operations/replay/repository-as-source.ts';
import { repoReadFlags, requireFileOrRepo } from '../../cli/data/flags.ts';
import type { RepositoryData } from '../../cli/data/repository.ts';

export interface SnapshotsData {
  snapshots: SnapshotFileReport[];
}

/** Findings that are not about a single snapshot. The screen shows them below the table. */
const NOTES = [MEMBER_NOT_WHOLE, LOG_NOT_READ, TOO_OLD, AGE_UNKNOWN, UNCONFIRMED];
/** The findings whose remedy the screen shows. */
const SHOWN_FIXES = [AGE_UNKNOWN, UNCONFIRMED, 'snapshot-unverifiable'];

export default class SnapshotVerify extends BaseCommand<SnapshotsData | RepositoryData> {
  static override summary = 'Check that a snapshot is intact';
  static override description = `Reads the whole snapshot and checks its checksums, structure and content. It changes
no backup and starts no server. To prove that a server can run on it, use snapshot rehearse.

The age is taken from the snapshot itself. An etcd snapshot has a time only if snapshot save took it, or if its name
contains one: 2026-12-26T055125Z.snap, or <name>-<unix seconds>. A copied file looks newer than it is, so the time of a
file passes --max-age only with --no-require-recorded-age.

With --repo, it reads every snapshot and the whole log of a backup repository. The attempt and any damage that it finds
are added to the repository's history, if you have write access. After damage, a running shipper takes a new snapshot.

Exits 3 if a snapshot is damaged, and 10 if it is older than --max-age. Exits 11 if it has no checksum, if its
encryption key is missing, if no majority confirmed it, or if only the time of its file passes --max-age.`;
  static override examples = [
    'backup.db --max-age 24h',
    '--repo s3://backups/etcd --identity key.txt',
    'backup.db --against /var/lib/etcd',
  ];
  static override commonFlags = ['max-age', 'repo', 'identity'];
  static override strict = false;
  static override args = { snapshot: { ...snapshotArg, required: false } };
  static override flags = {
    'max-age': durationFlag({ summary: 'Exit 10 when the newest good snapshot is older than this' }),
    ...recordedAgeFlags,
    against: textFlag(
      '<place>',
      'Also check that this member has the same history, and that its log reaches back to the snapshot',
    ),
    'trial-restore': Flags.boolean({
      summary: 'Also decode every record. Nothing is restored: use snapshot rehearse for that',
    }),
    ...repoReadFlags,
    profile: profileFlag,
    ...encryptionFlags,
  };

  protected async execute(): Promise<Answer<SnapshotsData | RepositoryData>> {
    const { argv, flags } = await this.parse(SnapshotVerify);
    requireFileOrRepo(argv.length > 0, flags);
    if (flags.repo !== undefined) {
      if (flags.against !== undefined)
        throw new UsageError(
          '--against needs a snapshot file',
          'For a repository, preview snapshot restore --repo --replay',
        );
      const options = { identity: flags.identity, progress: this.progress, ...keysFrom(flags) };
      const { checkRepository } = await import('../../cli/data/repository.ts');
      return checkRepository(flags.repo, options, { tool: this.config.version, maxAgeMs: flags['max-age'] });
    }
    const nowMs = Date.now();
    const against =
      flags.against === undefined
        ? null
        : comparedMember((await openPlaces([flags.against], { depth: 'log', progress: this.progress }))[0]);
    const { reports, findings, tooOld, isAgeUnproven } = await verifyAll(argv as string[], {
      progress: this.progress,
      makeRoom: scratchRoom,
      depth: flags['trial-restore'] ? 'restore' : 'count',
      nowMs,
      ...keysFrom(flags),
      ...(against === null ? {} : { against }),
      maxAgeMs: flags['max-age'],
      requiresRecordedAge: flags['require-recorded-age'],
    });
    findings.push(...warnOfRepositories(argv as string[]));
    const exits: ExitCode[] = [];
    if (isAgeUnproven || reports.some((report) => report.verdict === 'unverifiable')) exits.push(EXIT.unverifiable);
    if (reports.some((report) => report.verdict === 'bad')) exits.push(EXIT.findings);
    if (findings.some(({ rule }) => rule === UNREACHED)) exits.push(EXIT.unreachable);
    if (tooOld) exits.push(EXIT['objective-missed']);
    const notes = listNotes(findings, isAgeUnproven && flags['max-age'] !== undefined);
    const good = reports.find((report) => report.verdict === 'verified');
    const given = givenFlags(encryptionFlags, flags);
    const next: Command[] =
      good === undefined || flags['trial-restore'] ? [] : [command('snapshot inspect', [good.path], given)];
    if (good !== undefined && flags['trial-restore']) {
      notes.push('The content was decoded, but not restored. To start a real server on it, use snapshot rehearse');
      // A server's own snapshot file may hold only a part of its state.
      const format = SNAPSHOT_FORMATS.get(good.format);
      if (format?.product != null && (!format.isKeptByServer || good.state !== null))
        next.push(command('snapshot rehearse', [good.path], given));
    }
    return {
      data: { snapshots: reports.map(withShownTime) },
      findings,
      exits,
      next,
      screen: (style) => [...unreadLines(findings, style), ...verifyScreen(reports, notes, style)],
    };
  }
}

function listNotes(findings: readonly Finding[], missesLimit: boolean): string[] {
  const mayTrustFile = missesLimit && findings.some(({ rule }) => rule === AGE_UNKNOWN);
  return [
    ...findings.filter(({ rule }) => NOTES.includes(rule)).map(({ message }) => message),
    ...new Set(findings.flatMap(({ rule, fix }) => (SHOWN_FIXES.includes(rule) ? [fix] : []))),
    ...(mayTrustFile ? ['If the file was never copied, and you trust its time, add --no-require-recorded-age'] : []),
  ];
}

/** @throws {InspectorError} If the member cannot be read, because there is then nothing to compare with. */
function comparedMember(member: OpenedMember | undefined): ComparedMember {
  if (member?.kind === 'reading') return member;
  if (member?.kind === 'unreadable') throw member.error;
  throw new UsageError(
    '--against needs the data of a member, not an evidence file',
    'Name its data directory or an archive of it',
  );
}
