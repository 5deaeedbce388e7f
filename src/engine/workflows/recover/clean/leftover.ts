// What `recover clean` finds, and what it says about it.
import type { HostLeftover } from '../../../sites/data/leftovers.ts';

/** What it may remove, and then what it never removes. */
export type LeftoverKind =
  | 'set-aside'
  | 'snapshot'
  | 'settings'
  | 'case'
  | 'upgrade-plan'
  | 'scratch'
  | 'journal'
  | 'record'
  | 'generation'
  | 'block'
  | 'server-note'
  | 'server-file'
  | 'drill-evidence'
  | 'repository-note'
  | 'unknown';

export interface Found extends Pick<HostLeftover, 'path' | 'bytes' | 'ageMs'> {
  /** Null on this machine. */
  readonly host: string | null;
  readonly kind: LeftoverKind;
  /** The ids of the changes or runs that it belongs to. */
  readonly changes: readonly string[];
  /** Why it stays whatever the flags say, as a sentence. */
  readonly obstacle?: string | undefined;
  /** Set if it is a data directory that can be read. */
  readonly isDataDir?: boolean;
  /** Set for a case that holds copies of members' data. */
  readonly holdsData?: boolean;
}

export interface Leftover extends Pick<Found, 'host' | 'path' | 'kind' | 'bytes' | 'ageMs'> {
  /** `withhold` keeps data that may hold writes which exist nowhere else, and `give-up` removes such data. */
  readonly action: 'remove' | 'give-up' | 'withhold' | 'keep';
  /** What can no longer be undone without it, or why it is kept. */
  readonly reason: string;
  /** The commands that show such writes, and that put them back. */
  readonly commands: readonly string[];
}

export interface CleanReport {
  /** `refused` means that nothing can be removed now. The items are then only listed. */
  readonly state: 'preview' | 'done' | 'already' | 'refused';
  /** Whether this command has removed anything. It is set with `--execute`. */
  readonly changed?: boolean;
  readonly product: string;
  /** Null if no cluster serves. */
  readonly clusterId: string | null;
  /** The size of the items that are removed. */
  readonly removedBytes: number;
  readonly items: readonly Leftover[];
  /** The members on none of the named hosts, whose files were not looked at. */
  readonly unnamedMembers: readonly string[];
}

export function isRemoved({ action }: Pick<Leftover, 'action'>): boolean {
  return action === 'remove' || action === 'give-up';
}

/** The ending of a directory whose removal has begun. The script that removes it has the same word. */
export const REMOVING = '.removing';
export const IS_LINK = 'It is a symbolic link, or is reached through one, and those are never followed.';
export const NOT_OWN = 'No record of this cluster shows that it belongs to it.';
