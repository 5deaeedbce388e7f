import { readRetention, repoFlag, requireRepo, retentionFlags } from '../../cli/data/flags.ts';
import { givenFlags, profileFlag } from '../../cli/flags/common.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { capitals, findingLines, head, paragraphs, table } from '../../cli/render/screen.ts';
import { UsageError } from '../../engine/errors.ts';
import { command } from '../../engine/model/command.ts';
import { counted, showSize, showTime } from '../../engine/model/measure-words.ts';
import { openRepository } from '../../engine/workflows/repository/open.ts';
import type { KeepReason } from '../../engine/workflows/repository/history/retention.ts';
import { describeKept, prune, type PruneReport } from '../../engine/workflows/repository/prune.ts';

type PruneData = Omit<PruneReport, 'findings'> & { state: 'preview' | 'done'; repository: string };

const REASONS: Readonly<Record<KeepReason, string>> = {
  count: 'keep (--keep)',
  age: 'keep (--keep-within)',
  'newest-restore': 'keep: the newest restore needs it',
  shipper: 'keep: the running shipper continues it',
  damaged: 'keep: damaged, and not counted',
  unexplained: 'keep: see the finding below',
};

export default class SnapshotPrune extends ChangeCommand<Executed<PruneData>> {
  static override summary = 'Remove old backups from a repository';
  static override description = `Removes the snapshots that neither --keep nor --keep-within keeps, and the log that
only they need. It never removes anything that is needed to restore the newest intact backup. A snapshot counts for
--keep only if its checksum is correct. It keeps whatever it cannot explain, such as a log without its snapshot, and
reports that as a finding. It needs no private key, and can run beside snapshot follow.

A period has the units min, h, d, w, mo (31 days) and y (366 days). A bare m is refused, because it is ambiguous.

Without --execute, this command only previews the change.`;
  static override examples = [
    '--repo s3://backups/etcd --keep 3',
    '--repo /backups/etcd --keep 3 --keep-within 7d --execute',
  ];
  static override usage = 'snapshot prune --repo <repository> [flags]';
  static override commonFlags = ['repo', 'keep', 'keep-within', 'execute'];
  static override flags = {
    repo: repoFlag,
    profile: profileFlag,
    ...retentionFlags,
    execute: changeFlags.execute,
  };

  protected async execute(): Promise<Answer<Executed<PruneData>>> {
    const { flags } = await this.parse(SnapshotPrune);
    const { execute: act } = flags;
    const repo = requireRepo(flags);
    const retention = readRetention(flags);
    if (retention === undefined)
      throw new UsageError('you did not say what to keep', 'Add --keep <n> or --keep-within <period>');
    const again = command('snapshot prune', [], { repo, ...givenFlags(retentionFlags, flags), execute: true });
    if (act) this.changing(again);
    const options = { ...retention, act, progress: this.progress };
    const { findings, ...report } = await prune(await openRepository(repo), options);
    const { objects, bytes } = report.removed;
    const state = act ? 'done' : 'preview';
    return {
      data: { state, repository: repo, ...report, ...(act && { changed: objects > 0 || report.joined > 0 }) },
      findings,
      next: act || objects === 0 ? [] : [again],
      screen: (style) => [
        ...head(
          style,
          capitals(state),
          `${counted(objects, 'object')} ${act ? 'removed' : 'to remove'}, ${showSize(bytes)}`,
          repo,
        ),
        ...paragraphs(style, [['keeps', describeKept(report.kept)]]),
        ...table(style, report.snapshots, [
          { header: 'SNAPSHOT TAKEN', cell: ({ takenAt }) => showTime(takenAt, 'up') },
          { header: 'ENTRY', cell: ({ index }) => index },
          { header: '', cell: ({ keptFor }) => (keptFor === null ? style.caution('remove') : REASONS[keptFor]) },
        ]),
        ...findingLines(findings, style),
      ],
    };
  }
}
