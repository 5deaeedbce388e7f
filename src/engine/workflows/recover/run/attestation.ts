// The command of an unfinished run carries its attestation. If the cluster that it has built falls silent in turn, that
// says nothing about those machines, so a second rebuild is confirmed with another word.
import crypto from 'node:crypto';
import { SilentMajorityError } from '../../../cluster/situation/silent-majority.ts';
import type { Forecast } from '../../../model/forecast.ts';
import type { Course } from './course.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';

const RULE = 'nodes-unreachable';

function wordAfter({ rebuild }: RunJournal): string | null {
  return rebuild?.stage === 'verified' ? crypto.hash('sha256', rebuild.changeId).slice(0, 8) : null;
}

/** The operator's overrides, without an attestation that was given for an earlier rebuild. */
export function listOverrides(journal: RunJournal, { overrides = [], confirm }: RunOptions): readonly string[] {
  const word = wordAfter(journal);
  const isSpent = word !== null && confirm !== undefined && confirm !== word;
  return isSpent ? overrides.filter((rule) => rule !== RULE) : overrides;
}

/** The word for a second rebuild that depends on an attestation, or null. */
export function findNewWord(course: Course, forecast: Forecast, journal: RunJournal, options: RunOptions) {
  if (course.source === null || course.renewsLog) return null;
  const isAsked = forecast.obstacles.some((obstacle) => obstacle instanceof SilentMajorityError);
  return isAsked || listOverrides(journal, options).includes(RULE) ? wordAfter(journal) : null;
}
