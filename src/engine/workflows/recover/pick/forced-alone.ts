import type { Survey } from './survey.ts';

/**
 * A configuration of one server where other disks of the cluster have one of more servers at the same index: a recovery
 * made it so, and what the others hold may have been left behind. While the snapshot of that recovery is there, it says
 * up to where. Once a later one has taken its place, nothing on the disk does.
 */
export function noteForcedAlone(kin: readonly Survey[]): void {
  for (const survey of kin) {
    const { confState } = survey.evidence.report;
    const [only] = confState?.voters ?? [];
    if (confState === null || only === undefined || confState.voters.length > 1) continue;
    const earlier = kin.filter(
      (other) =>
        other !== survey &&
        other.member.configurations.some(
          ({ index, voters }) => index === confState.index && voters.length > 1 && voters.includes(only),
        ),
    );
    const { snapshot } = survey.member;
    const isCompacted = ({ member }: Survey): boolean =>
      snapshot !== null && member.last.term < snapshot.term && member.last.index <= snapshot.index;
    if (earlier.length > 0 && earlier.every(isCompacted)) survey.member.recoveredAt = 0;
  }
}
