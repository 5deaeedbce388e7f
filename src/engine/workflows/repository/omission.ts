// Data that a cluster holds and that no backup of it does, such as the keys of etcd's v2 API.
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import type { OmittedWrite } from '../../disk/replay.ts';
import { RefusedError } from '../../errors.ts';
import { PRODUCTS } from '../../products/index.ts';
import type { ObjectStore } from './object-store.ts';
import { readReplaceable, writeReplaceable } from './replaceable.ts';
import { type BackedUpCluster, STATUS_MS } from './source.ts';

const OMISSION = {
  name: 'tasks/omitted.json',
  schema: z.object({
    /** Completes "the cluster holds ". Null once it no longer does. */
    what: z.string().nullable(),
    /** Set if the log has shown data that the servers do not list, so that their answer cannot end it. */
    isHidden: z.boolean(),
    isAccepted: z.boolean(),
  }),
};
export type Omission = z.output<typeof OMISSION.schema>;

export const ACCEPT_OMISSION =
  'Move that data to where backups hold it, and remove it. To do without it, run snapshot save --repo or snapshot follow once with --override partial-backup';

export function readOmission(store: ObjectStore): Promise<Omission | null> {
  return readReplaceable(store, OMISSION);
}

export function describeOmission({ what }: Omission): string {
  return `the cluster holds ${what}, which no backup contains and no restore brings back`;
}

/** What the servers say now. `isListed` is null if they do not say. */
export interface Sighting {
  readonly what: string;
  readonly isListed: boolean | null;
}

/** Returns null if the backups of this product omit nothing. */
export async function askAboutOmission({
  kind,
  reached,
}: Pick<BackedUpCluster, 'kind' | 'reached'>): Promise<Sighting | null> {
  const omitted = PRODUCTS.find(({ name }) => name === kind)?.data?.omitted;
  if (omitted === undefined || reached === undefined) return null;
  return { what: omitted.what, isListed: await omitted.isHeld(reached, STATUS_MS) };
}

/** Without an answer of the servers, what was known stays true. @param written What the log has shown. */
export function updateOmission(
  stored: Omission | null,
  { what, isListed }: Sighting,
  written: OmittedWrite | null = null,
): Omission {
  const isHidden = written === 'hidden' || stored?.isHidden === true;
  const isHeld = isHidden || (isListed ?? (written !== null || stored?.what != null));
  return { what: isHeld ? what : null, isHidden, isAccepted: stored?.isAccepted === true };
}

export interface OmissionLook {
  /** Set if data is omitted, and the operator has not accepted that. */
  readonly refusal: RefusedError | null;
  /** Records a change. The repository has to be that of the cluster. */
  record(): Promise<void>;
}

export async function lookForOmission(
  store: ObjectStore,
  cluster: BackedUpCluster,
  overrides: readonly string[],
  written: OmittedWrite | null = null,
): Promise<OmissionLook> {
  const sighting = await askAboutOmission(cluster);
  if (sighting === null) return { refusal: null, async record() {} };
  const stored = await readOmission(store);
  const now = updateOmission(stored, sighting, written);
  now.isAccepted ||= overrides.includes('partial-backup');
  const isHeld = now.what !== null;
  return {
    refusal:
      isHeld && !now.isAccepted ? new RefusedError('partial-backup', describeOmission(now), ACCEPT_OMISSION) : null,
    async record() {
      if (stored === null ? isHeld : !isDeepStrictEqual(stored, now)) await writeReplaceable(store, OMISSION, now);
    },
  };
}
