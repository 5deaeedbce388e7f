import type { Progress } from '../engine/model/reading.ts';
import type { OpenedMember } from '../engine/places/open.ts';
import type { OperatorFacts } from '../engine/workflows/recover/pick/facts.ts';
import { compareDisks, surveyDisks, type SurveyedDisk } from '../engine/workflows/recover/pick/open-survey.ts';
import { examine } from '../engine/workflows/recover/pick/pick.ts';
import type { PickOutcome } from '../engine/workflows/recover/pick/pick-outcome.ts';
import { NoSourceError } from '../engine/workflows/recover/plan/refusals.ts';
import { type FactFlagValues, factsFrom } from './fact-flags.ts';
import { openNamed, type PlaceFlagValues, refuseUnpermitted, wrongPlaces } from './places.ts';
import { hashKey, type Redaction } from './redact.ts';

/** Every disk that was named, and what they say together. */
export interface SurveyedPick {
  opened: OpenedMember[];
  disks: SurveyedDisk[];
  facts: OperatorFacts;
  outcome: PickOutcome;
}

/**
 * Reads the places and picks a source: the first half of every command that ends in a plan.
 * @param options.need `records` where the files themselves are needed later, not what evidence says of them.
 */
export async function surveyAndPick(
  words: string[],
  flags: FactFlagValues & PlaceFlagValues,
  options: { need: 'report' | 'records'; progress: Progress; redact: Redaction; tool: string },
): Promise<SurveyedPick> {
  const { need, progress, redact, tool } = options;
  const opened = await openNamed(words, flags, { progress, need, command: 'recover pick' });
  refuseUnpermitted(opened);
  const [error] = wrongPlaces(opened) ?? [];
  if (error !== undefined && need === 'records')
    throw new NoSourceError(error.message, error.hint, { next: error.next });
  const facts = factsFrom(
    flags,
    opened.map((member) => member.label),
  );
  const disks = await surveyDisks(opened, { tool, ...(redact === 'all' ? { showKey: hashKey } : {}) });
  const evidences = disks.map((disk) => disk.evidence);
  const pairs = compareDisks(disks);
  return {
    opened,
    disks,
    facts,
    outcome: examine(evidences, facts, {
      pairs,
      showKey: (key) => (redact === 'all' && !key.startsWith('sha256:') ? hashKey(key) : key),
    }),
  };
}
