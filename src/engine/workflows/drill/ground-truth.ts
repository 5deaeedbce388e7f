import type { PickReport } from '../../model/pick-report.ts';
import type { MemberReading } from '../../model/reading.ts';
import { storeNamed } from '../../products/index.ts';
import type { SurveyedDisk } from '../recover/pick/open-survey.ts';
import type { DrillStage } from './stage/drill-stage.ts';
import type { Write } from './traffic.ts';

/** Which of the acknowledged writes a disk lacks, by its log; what was trimmed from the log is in its snapshot. */
export interface Held {
  /** `key mark` of what it lacks. */
  readonly lacks: ReadonlySet<string>;
  /** Entries of those, lowest first; null where clients are given revisions instead. */
  readonly lackedAt: readonly number[] | null;
}

/** Looks in the log of a disk for every write that was acknowledged. */
export async function heldBy(stage: DrillStage, reading: MemberReading): Promise<Held> {
  const there = await stage.writesIn(reading);
  const hasEntries = !storeNamed(reading.report.store).traits.hasRevisions;
  const first = hasEntries ? reading.report.log.firstIndex : 0;
  const isLacked = ({ outcome, revision, key, mark }: Write): boolean =>
    outcome === 'ok' && revision >= first && !there.has(`${key} ${mark}`);
  const lacked = stage.traffic.writes.filter(isLacked);
  return {
    lacks: new Set(lacked.map(({ key, mark }) => `${key} ${mark}`)),
    lackedAt: hasEntries ? lacked.map(({ revision }) => revision).sort((a, b) => a - b) : null,
  };
}

/** The log of one of the disks. */
export function readingOf(disks: readonly SurveyedDisk[], label: string | null): MemberReading {
  const reading = disks.find(({ evidence }) => evidence.report.label === label)?.reading;
  if (reading === null || reading === undefined) throw new Error(`${label ?? 'no source'} cannot be read`);
  return reading;
}

/** What the source's disk really lacks, and whether the pick said so. */
export async function checkTruth(
  stage: DrillStage,
  { disks, report }: { readonly disks: readonly SurveyedDisk[]; readonly report: PickReport },
): Promise<Held> {
  const held = await heldBy(stage, readingOf(disks, report.source));
  stage.traffic.disregard(held.lacks);
  const { ok, detail } = judgeVerdict(report, held);
  stage.recorder.check('the verdict on the loss agrees with the truth', ok, detail);
  return held;
}

/** Whether what the pick said of the loss is true, now that every disk can be read. */
export function judgeVerdict(report: PickReport, held: Held): { readonly ok: boolean; readonly detail: string } {
  const { verdict, proof, safeTo, missing } = report.loss;
  const [lowest] = held.lackedAt ?? [];
  const from = lowest === undefined ? '' : `, from entry ${lowest}`;
  const truth =
    held.lacks.size === 0
      ? 'nothing acknowledged is missing from its log'
      : `${held.lacks.size} acknowledged writes are missing from its log${from}`;
  const said = `reported loss ${verdict} (${proof}), safe up to entry ${safeTo}; in fact ${truth}`;
  if (held.lacks.size === 0) return { ok: verdict !== 'certain', detail: said };
  if (held.lackedAt === null || lowest === undefined) return { ok: verdict !== 'none', detail: said };
  // Only `bounded` names an upper bound; `certain` names what is gone at least: more may have been acknowledged after
  // monitoring looked last.
  const beyond = proof === 'bounded' ? (missing?.to ?? null) : null;
  const isBounded = beyond === null || held.lackedAt.every((index) => index <= beyond);
  return { ok: verdict !== 'none' && lowest > safeTo && isBounded, detail: said };
}
