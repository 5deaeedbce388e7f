import { compareOpened, findingsToShow } from '../../cli/recover/agreement.ts';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { givenFlags, placeArg } from '../../cli/flags/common.ts';
import {
  lockedExits,
  nothingRead,
  openNamed,
  placeErrors,
  placeFindings,
  placeFlags,
  type PlaceFlagValues,
  withRights,
} from '../../cli/flags/places.ts';
import { isFaulty, memberLines, type ShownMember } from '../../cli/render/members.ts';
import { fitFindings } from '../../engine/workflows/inspect/fsck-member.ts';
import { describeOpeningProcess } from '../../engine/workflows/inspect/open-in.ts';
import type { OpenedMember } from '../../engine/sites/paths/open.ts';
import { unreadableMember } from '../../engine/sites/paths/unreadable.ts';
import { command, type Command } from '../../engine/model/command.ts';

export default class InspectMember extends BaseCommand<{ members: ShownMember[] }> {
  static override summary = 'Show the data of members, and whether it is intact';
  static override description = `Shows the last entry, log, hard state, snapshots and health of each member. It only
reads, and works while the server is running. For a damaged member, it shows everything that can still be read. Exits 3
if anything is damaged.`;
  static override examples = [
    'etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd',
    '/opt/consul --json',
    'old=etcd-1.tgz new=/var/lib/etcd',
  ];
  static override commonFlags = ['from', 'wal-dir', 'json'];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = placeFlags;

  protected async execute(): Promise<Answer<{ members: ShownMember[] }>> {
    const { argv, flags } = await this.parse(InspectMember);
    const places = argv as string[];
    const opened = await openNamed(places, flags, { progress: this.progress, need: 'report' });
    const members = opened.map((member) =>
      member.kind === 'reading'
        ? member.reading.report
        : member.kind === 'evidence'
          ? { ...member.evidence.report, label: member.label, path: member.path }
          : unreadableMember(member.label, member.path, member.error),
    );
    const fits = opened.flatMap((member) =>
      member.kind === 'unreadable' ? [] : fitFindings(member.kind === 'reading' ? member.reading : member.evidence),
    );
    const agreement = await compareOpened(opened, this.config.version);
    const findings = [...placeFindings(opened), ...fits, ...findingsToShow(agreement)];
    const usedBy = (label: string): string | null => {
      const member = opened.find((member) => member.label === label);
      return member?.kind === 'reading' && member.isOriginal ? describeOpeningProcess(member.reading.report) : null;
    };
    const isDamaged = members.some((member) => member.store !== null && isFaulty(member, findings));
    return {
      data: { members },
      findings,
      next: nextAfter(opened, places, givenFlags(placeFlags, flags), isDamaged),
      exits: [
        ...lockedExits(opened),
        ...placeErrors(opened).map((error) => error.exitCode),
        ...(isDamaged ? [3 as const] : []),
      ],
      screen: (style) => memberLines(members, findings, style, usedBy),
    };
  }
}

/** Suggests `inspect stores` if no store was recognised and the errors suggest nothing. */
function nextAfter(
  opened: readonly OpenedMember[],
  places: readonly string[],
  flags: PlaceFlagValues,
  isDamaged: boolean,
): Command[] {
  const failed = nothingRead(opened);
  if (failed !== null) {
    const next = failed.flatMap((error) => error.next);
    const isUnknown = failed.some((error) => error.code === 'UNKNOWN_STORE');
    return next.length === 0 && isUnknown ? [command('inspect stores')] : next;
  }
  return [
    ...withRights(opened),
    opened.length > 1 || isDamaged
      ? command('recover pick', places, { ...flags, explain: true })
      : command('inspect log', [places[0]], { ...flags, tail: 20 }),
  ];
}
