import path from 'node:path';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { readCluster, liveFlags } from '../../cli/cluster/live-command.ts';
import { showSize } from '../../cli/flags/measure.ts';
import { CorruptDataError, UsageError } from '../../engine/errors.ts';
import { parseHostPath } from '../../engine/places/host-path.ts';
import { writeOnHost } from '../../engine/places/ssh.ts';
import { scratchDirectory } from '../../engine/places/unpack-room.ts';
import { saveStream, withTime } from '../../engine/workflows/snapshot/save.ts';
import { verifySnapshotPath } from '../../engine/workflows/snapshot/index.ts';
import { isWholeCopy } from '../../engine/disk/snapshots/check-list.ts';
import { command, commandText } from '../../engine/model/command.ts';
import { outputFlag } from '../../cli/flags/common.ts';

interface SnapshotSaveReport {
  path: string;
  id: string;
  /** The member that took it. */
  member: string;
  /** The last entry it covers; null where the file does not say. */
  index: number | null;
  term: number | null;
  bytes: number;
  /** Of the file as written, lower-case hex. */
  sha256: string;
}

const TIMEOUT_MS = 5 * 60_000;

export default class SnapshotSave extends BaseCommand<SnapshotSaveReport> {
  static override summary = 'Take a snapshot of a running cluster';
  static override description = `Writes a new file and never overwrites one. The file gets its final name only after it
has been fully verified, so a file with that name is always complete.

For etcd, the creation time is stored in an unused part of the snapshot file, so that its age is still known after it
is copied.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> -o backup.snap --lab ./lab',
    '<%= config.bin %> <%= command.id %> -o backup.snap --endpoint 10.0.0.11:7001 ' +
      '--cacert ca.crt --cert me.crt --key me.key',
  ];
  static override flags = {
    output: outputFlag('<[host:]file>', 'File to create'),
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<SnapshotSaveReport>> {
    const { flags } = await this.parse(SnapshotSave);
    if (flags.output === undefined)
      throw new UsageError(
        'no file given for the snapshot',
        `Name a new one: ${commandText('snapshot save', [], { o: 'backup.snap' })}`,
      );
    if (flags.output === '-')
      throw new UsageError(
        'a snapshot cannot go to stdout: it is verified before the file gets its name',
        'Name a new file with -o',
      );
    const place = parseHostPath(flags.output);
    const file = place === null ? path.normalize(flags.output) : flags.output;
    if (place !== null) await writeOnHost(place, null);
    const local = place === null ? file : path.join(scratchDirectory(), 'snapshot');
    return readCluster(flags, async ({ cluster }) => {
      const offer = await cluster.takeSnapshot({ timeoutMs: this.globals.timeout ?? TIMEOUT_MS });
      const { id, member, memberName = member } = offer;
      let covered: { index: number | null; term: number | null } = offer;
      const taken = async (aside: string): Promise<void> => {
        covered = await check(aside, file, offer);
      };
      const saved = await saveStream(local, await withTime(offer.chunks(), new Date()), taken, (bytes) =>
        this.progress(0, 0, `${showSize(bytes)} of snapshot ${id}`),
      );
      if (place !== null) await writeOnHost(place, { file: local });
      const { index, term } = covered;
      const content = index === null ? id : `last entry ${term === null ? '' : `${term}/`}${index}`;
      return {
        data: { ...saved, path: file, id, member, index, term },
        next: [command('snapshot verify', [file])],
        screen: (style) => [
          `${style.good('SAVED')}  ${escapeControl(file)}  ${content}  ${showSize(saved.bytes)}`,
          `  taken by ${escapeControl(memberName)}, verified after writing  ${style.dim(`sha256 ${saved.sha256}`)}`,
        ],
      };
    });
  }
}

/** @throws {CorruptDataError} Unless the download is complete and is the snapshot that the member announced. */
async function check(
  aside: string,
  file: string,
  offered: { index: number | null; term: number | null },
): Promise<{ index: number | null; term: number | null }> {
  const { reports, findings } = await verifySnapshotPath(aside);
  const [report] = reports;
  const wrong = findings.find((finding) => finding.severity === 'error');
  if (report === undefined || !isWholeCopy(report)) {
    const problem = wrong?.message ?? report?.verdict ?? 'nothing arrived';
    throw new CorruptDataError(
      file,
      wrong?.byteOffset ?? 0,
      `the member did not send a whole snapshot (${problem}); the file was not kept`,
      'Try again, or from another member with --endpoint',
    );
  }
  if (offered.index !== null && (report.index !== offered.index || report.term !== offered.term)) {
    throw new CorruptDataError(
      file,
      0,
      `the snapshot ends at ${report.term}/${report.index}, not at ` +
        `${offered.term}/${offered.index}; the file was not kept`,
      'Try again',
    );
  }
  return { index: report.index, term: report.term };
}
