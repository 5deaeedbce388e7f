import type { LogIndex, MemberId } from '../../raft/core/types.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { ConfigurationChange } from '../../model/reading.ts';

/** A list of members, as stored in the log or in one snapshot. */
export interface StoredMembership {
  where: string;
  index: LogIndex;
  voters: MemberId[];
  learners: MemberId[];
  /** Whether it names the same voters and learners as the newest one. */
  agrees: boolean;
}

export interface MembershipView {
  label: string;
  confState: MemberReport['confState'];
  places: StoredMembership[];
  history: ConfigurationChange[];
}

export function describeMembership(
  report: MemberReport,
  configurations: readonly ConfigurationChange[],
): MembershipView {
  const { confState } = report;
  const logged = configurations
    .filter((configuration) => configuration.source === 'log' && configuration.effective)
    .at(-1);
  const raw = [
    ...(logged ? [{ where: 'log', index: logged.index, voters: logged.voters, learners: logged.learners }] : []),
    ...report.snapshots.flatMap((snapshot) =>
      snapshot.confState ? [{ where: snapshot.file, index: snapshot.index, ...snapshot.confState }] : [],
    ),
  ];
  const key = (value: { voters: MemberId[]; learners: MemberId[] }): string =>
    JSON.stringify([[...value.voters].sort(), [...value.learners].sort()]);
  const places = raw.map((configuration) => ({
    where: configuration.where,
    index: configuration.index,
    voters: configuration.voters,
    learners: configuration.learners,
    agrees: confState !== null && key(configuration) === key(confState),
  }));
  return { label: report.label, confState, places, history: [...configurations] };
}
