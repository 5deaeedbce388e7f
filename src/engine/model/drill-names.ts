// Drill records store these names and have no other id for their brackets, checks and phases. Screens and reports find
// them by name, also in the records of earlier versions, so they are part of the format and must not be reworded.

export const NO_SERVICE = 'no service';
export const NO_REDUNDANCY = 'no redundancy';
export const IN_DOUBT_CHECK = 'writes in doubt are explained';
export const FINISHED_CHECK = 'the drill ran to its end';
/** The name of a check of the operator's is this, and then its command. */
export const OWN_CHECK_PREFIX = 'own check: ';

const GROW = 'grow ';

/** The command of a check of the operator's, or what a repository has kept of it. Null for a check of the tool. */
export function nameOwnCheck(name: string): string | null {
  if (name.startsWith(OWN_CHECK_PREFIX)) return name.slice(OWN_CHECK_PREFIX.length);
  return /^own (check \d+(?:: .*)?)$/.exec(name)?.[1] ?? null;
}

/** The name of the phase in which these members join the recovered one. */
export function growPhase(members: readonly string[]): string {
  return `${GROW}${members.join(', ')}`;
}

export function isGrowPhase(name: string): boolean {
  return name.startsWith(GROW);
}

/** The scenario that restores the operator's own backup. */
export const RESTORE_DRILL = 'restore';
/** The scenario under which `snapshot rehearse` appears in the history. */
export const SNAPSHOT_REHEARSAL = 'snapshot-rehearsal';
/** The same for `snapshot verify`, which only the history of a repository has. */
export const SNAPSHOT_VERIFICATION = 'snapshot-verification';
/** The same for `recover run --repo`, which proves a backup and is not listed as a drill. */
export const REAL_RESTORE = 'real-restore';
