// What every verdict on a backup rests on: what was tried, how it ended, and what it is evidence of.
import { z } from 'zod';

export const KINDS = ['verification', 'rehearsal', 'drill', 'restore'] as const;

/** `point` is the rehearsal or drill of a state that the operator chose, which says nothing about the newest one. */
export const MODES = ['scheduled', 'manual', 'point'] as const;

/** If an attempt has several objects, the one whose outcome comes last here counts. */
export const OUTCOMES = [
  'begun',
  'killed',
  'interrupted',
  /** Something was lacking that is no fault of the backup, such as a key, a program or room. */
  'incomplete',
  'passed',
  /** The backup was restored, and a check, an unseal key or an objective of the operator's did not pass. */
  'check-failed',
  /** An object was damaged or missing. */
  'damaged',
  'failed',
] as const;

export type AttemptKind = (typeof KINDS)[number];
export type Mode = (typeof MODES)[number];
export type Outcome = (typeof OUTCOMES)[number];

export const FAILURES: readonly Outcome[] = ['check-failed', 'damaged', 'failed'];

/** A restore that has worked need not work any more after one of these has changed. */
export const BASIS = z.object({
  /** Null if the snapshot does not show it. Versions up to 0.5.0 did not record it. */
  clusterId: z.string().nullable().optional(),
  timeline: z.int(),
  recipients: z.array(z.string()),
  /** Changes with the keys that unseal the backup. Null if the product has no seal. */
  seal: z.string().nullable(),
});

export type Basis = z.output<typeof BASIS>;

/** An absolute path, or `s3://bucket/prefix` with the URL of its bucket. */
const REPOSITORY = z.object({ location: z.string(), endpoint: z.string().nullable() });

export type RepositoryPlace = z.output<typeof REPOSITORY>;

export const proofSchema = z.object({
  kind: z.enum(KINDS),
  mode: z.enum(MODES),
  outcome: z.enum(OUTCOMES),
  /** Null for the backup in a file. */
  repository: REPOSITORY.nullable(),
  basis: BASIS.optional(),
});

export function nameRepository({ location, endpoint }: RepositoryPlace): string {
  return endpoint === null ? location : `${location} at ${endpoint}`;
}
