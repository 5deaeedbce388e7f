/** Raft names a snapshot `<term>-<index>-<milliseconds>` (hashicorp/raft snapshot.go `snapshotName`). */
export const SNAPSHOT_NAME = /^(\d{1,15})-(\d{1,15})-(\d{1,15})$/;

/** The time in the name of a snapshot, in RFC 3339. */
export function timeInName(id: string): string | null {
  const ms = Number(/^\d{1,16}-\d{1,16}-(\d{1,14})$/.exec(id)?.[1] ?? NaN);
  return Number.isFinite(ms) ? new Date(ms).toISOString() : null;
}
