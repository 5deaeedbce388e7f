import { compareOpened, findingsToShow } from '../../cli/recover/agreement.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg } from '../../cli/flags/common.ts';
import {
  nothingRead,
  openNamed,
  placeErrors,
  placeFindings,
  placeFlags,
  refuseUnreached,
  withRights,
} from '../../cli/flags/places.ts';
import { describeCluster } from '../../cli/render/words.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { timelineLines } from '../../cli/render/timeline.ts';
import { type Timeline, type TimelineSource, buildTimeline } from '../../engine/workflows/inspect/timeline.ts';
import { command } from '../../engine/model/command.ts';

export default class InspectTimeline extends BaseCommand<Timeline> {
  static override summary = 'Show logs side by side: terms, snapshots, divergence';
  static override description = `Draws one row per member over the same range of indexes, so that you can see where the
logs diverge. Membership changes and damage are marked too.`;
  static override examples = ['etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd', 'etcd-1.tgz etcd-2.tgz etcd-3.tgz'];
  static override commonFlags = ['wal-dir', 'json'];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = placeFlags;

  protected async execute(): Promise<Answer<Timeline>> {
    const { argv, flags } = await this.parse(InspectTimeline);
    const places = argv as string[];
    const opened = await openNamed(places, flags, { depth: 'log', progress: this.progress });
    if (nothingRead(opened) !== null) refuseUnreached(opened);
    const sources = opened.flatMap((member): TimelineSource[] => {
      if (member.kind === 'unreadable') return [];
      const { report, configurations } = member.kind === 'reading' ? member.reading : member.evidence;
      const log = member.kind === 'reading' ? { reading: member.reading } : { runs: member.evidence.log.runs };
      return [{ label: member.label, report, configurations, ...log }];
    });
    const data = buildTimeline(sources);
    const across = findingsToShow(await compareOpened(opened, this.config.version));
    return {
      data,
      findings: [...placeFindings(opened), ...across],
      next: [
        ...withRights(opened),
        places.length > 1
          ? command('recover pick', places, { ...givenFlags(placeFlags, flags), explain: true })
          : command('inspect member', places, givenFlags(placeFlags, flags)),
      ],
      exits: placeErrors(opened).map((error) => error.exitCode),
      *screen(style) {
        yield* timelineLines(data, describeCluster(sources.map((source) => source.report)), style);
        yield* findingLines(
          [...placeFindings(opened).filter(({ severity }) => severity === 'error'), ...across],
          style,
        );
      },
    };
  }
}
