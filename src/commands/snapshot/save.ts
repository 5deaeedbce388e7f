import path from 'node:path';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { type LiveFlagValues, liveFlags, type OpenedCluster, withCluster } from '../../cli/cluster/live-command.ts';
import { findingLines, paragraphs } from '../../cli/render/screen.ts';
import type { Finding } from '../../engine/model/finding.ts';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { writeOnHost } from '../../engine/sites/paths/remote-files.ts';
import { scratchDirectory } from '../../engine/sites/paths/unpack-room.ts';
import { command, type Command, commandText } from '../../engine/model/command.ts';
import { givenFlags, outputFlag } from '../../cli/flags/common.ts';
import { repoWriteFlags } from '../../cli/data/flags.ts';
import { listWaysOn, readEncryptionChoice, withWaysOn } from '../../cli/data/storing.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import {
  type DownloadedSnapshot,
  downloadSnapshot,
  type SnapshotSource,
  warnIfUnconfirmed,
} from '../../engine/operations/snapshot/save.ts';
import { showSize } from '../../engine/model/measure-words.ts';
import {
  type Destination,
  describeDestination,
  describeFile,
  listDestination,
} from '../../engine/workflows/repository/destination.ts';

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
  /** Where it really is, and how it is kept. */
  destination: Destination;
}

export default class SnapshotSave extends BaseCommand<SnapshotSaveReport> {
  static override summary = 'Take a snapshot of a running cluster';
  static override description = `Saves a snapshot to the file that you give with -o, which must not exist yet. The file
gets its final name only after it has been fully verified, so a file with that name is always complete.

For etcd, the creation time is stored in an unused part of the snapshot file, so that its age is still known after it
is copied. The snapshot comes from one of the endpoints that you name, unless they all lag behind another member.
If an etcd runs on a deleted or replaced database, name its host, so that the file that it has open is copied.

With --repo, the snapshot is stored in a backup repository, together with its time and its cluster. A new
repository in a bucket needs --recipient or --no-encryption, unless it is for Vault, whose data is sealed.

Exits 11 if no majority has confirmed the snapshot, because it may then lack acknowledged writes. It is kept, and
records that doubt, so it never passes as a recent backup.`;
  static override examples = [
    '-o backup.db --host etcd-1,etcd-2,etcd-3',
    '-o vault.snap --statefulset vault/vault',
    '--repo s3://backups/etcd --recipient age1... --profile prod',
  ];
  static override commonFlags = ['output', 'repo', 'recipient', 'host', 'statefulset', 'endpoint'];
  static override flags = {
    output: outputFlag('<[host:]file>', 'File to create'),
    ...repoWriteFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<SnapshotSaveReport>> {
    const { flags } = await this.parse(SnapshotSave);
    const options = { timeoutMs: this.globals.timeout, progress: this.progress };
    const { repo, scratch } = flags;
    const recipients = readEncryptionChoice(flags);
    if (flags.output !== undefined && (repo ?? recipients) !== undefined)
      throw new UsageError(
        '-o cannot be combined with --repo, --recipient or --no-encryption',
        'Save either a file, or into a repository',
      );
    if (repo !== undefined) {
      const overrides = [...this.checkOverrides(OVERRIDES['snapshot save'])];
      const store = await (await import('../../engine/workflows/repository/open.ts')).openRepository(repo);
      const { saveOnce } = await import('../../engine/workflows/repository/save-once.ts');
      const { toBackedUpCluster } = await import('../../engine/workflows/repository/source.ts');
      const typed = command('snapshot save', [], { ...givenFlags(SnapshotSave.flags, flags), override: overrides });
      const { record, taken, findings, omission } = await withSource(flags, (source, opened) =>
        saveOnce(store, toBackedUpCluster(opened, { ...options, scratch }, source), {
          ...options,
          recipients,
          overrides,
        }),
      ).catch((error: unknown) => Promise.reject(withWaysOn(error, typed)));
      const { object, bytes, sha256 } = record;
      const stored = { ...taken, path: `${repo}/${object}`, bytes, sha256 };
      const destination = await describeDestination(repo, { recipients: record.recipients });
      const [next = command('snapshot list', [], { repo })] = omission === null ? [] : listWaysOn(omission, typed);
      return answer(stored, destination, next, findings);
    }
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
    const taken = await withSource(flags, (source) => downloadSnapshot(source, local, { ...options, shown: file }));
    if (place !== null) await writeOnHost(place, { file: local, sha256: taken.sha256 });
    const destination = describeFile(place === null ? path.resolve(file) : file);
    return answer({ ...taken, path: file }, destination, command('snapshot verify', [file]), warnIfUnconfirmed(taken));
  }
}

function withSource<T>(flags: LiveFlagValues, work: (source: SnapshotSource, opened: OpenedCluster) => Promise<T>) {
  const take = async (opened: OpenedCluster): Promise<T> => {
    if (opened.hosts === null) return work(opened.cluster, opened);
    const { withSnapshotSource } = await import('../../engine/operations/snapshot/open-database.ts');
    const saved = await withSnapshotSource(opened.cluster, opened.hosts, (source) => work(source, opened));
    await opened.compareHosts();
    return saved;
  };
  return withCluster(flags, take, { looks: true, examinesThisHost: 'if-files-are-lost' });
}

function answer(
  taken: DownloadedSnapshot,
  destination: Destination,
  next: Command,
  findings: readonly Finding[],
): Answer<SnapshotSaveReport> {
  const { path: file, bytes, sha256, id, member, memberName = member } = taken;
  const { index, term } = taken.report;
  const content = index === null ? id : `last entry ${term === null ? '' : `${term}/`}${index}`;
  return {
    findings,
    data: { path: file, bytes, sha256, id, member, index, term, destination },
    exits: taken.isCurrent ? [] : [EXIT.unverifiable],
    next: [next],
    screen: (style) => [
      `${taken.isCurrent ? style.good('SAVED') : style.caution('SAVED, UNCONFIRMED')}  ${escapeControl(file)}  ${content}  ${showSize(bytes)}`,
      `  taken by ${escapeControl(memberName)}, verified after writing  ${style.dim(`sha256 ${sha256}`)}`,
      ...paragraphs(
        style,
        listDestination(destination).map(([label, text]) => [label, escapeControl(text)]),
      ),
      ...findingLines(findings, style),
    ],
  };
}
