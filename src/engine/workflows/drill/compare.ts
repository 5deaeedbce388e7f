import type { DrillRecord } from '../../model/drill-record.ts';
import { isSameDrill } from '../../report/drill-page.ts';

/** One measure of two runs. */
export interface ComparedMeasure {
  readonly measure: string;
  readonly a: number | null;
  readonly b: number | null;
  /** b - a; null where one of them is unknown. */
  readonly change: number | null;
  /** Whether less is better and it became more by over a half. */
  readonly isWorse: boolean;
}

type Head = Pick<DrillRecord, 'drillId' | 'scenario' | 'engine' | 'nodes' | 'verdict' | 'startedAt' | 'tool'>;

export interface DrillComparison {
  readonly a: Head;
  readonly b: Head;
  /** Runs of different drills are put side by side, and nothing is concluded. */
  readonly isComparable: boolean;
  readonly measures: readonly ComparedMeasure[];
  readonly phases: readonly ComparedMeasure[];
  readonly checks: readonly {
    readonly name: string;
    readonly a: boolean | null | undefined;
    readonly b: boolean | null | undefined;
  }[];
}

const WORSE_BY = 1.5;
/** Differences below this many milliseconds are the machine's. */
const NOISE_MS = 50;

/** Two runs, measure by measure. */
export function compareDrills(a: DrillRecord, b: DrillRecord): DrillComparison {
  const isComparable = isSameDrill(a, b);
  const measure = (name: string, of: (record: DrillRecord) => number | null, noise: number): ComparedMeasure => {
    const [left, right] = [of(a), of(b)];
    const change = left === null || right === null ? null : Math.round((right - left) * 100) / 100;
    return {
      measure: name,
      a: left,
      b: right,
      change,
      isWorse: isComparable && left !== null && right !== null && right > left * WORSE_BY && right - left > noise,
    };
  };
  const names = [...new Set([...a.phases, ...b.phases].map((phase) => phase.name))];
  const checks = [...new Set([...a.checks, ...b.checks].map((check) => check.name))];
  return {
    a: headOf(a),
    b: headOf(b),
    isComparable,
    measures: [
      measure('rtoMs', (record) => record.rtoMs, NOISE_MS),
      measure('rpoLost', (record) => record.rpo.lost, 0),
      measure('rpoDuplicated', (record) => record.rpo.duplicated, 0),
      measure('electionMs', (record) => record.electionMs, NOISE_MS),
      measure('failureRatePercent', (record) => record.failureRatePercent, 1),
      measure('replicaLag', (record) => record.replicaLag, 100),
      measure('acknowledged', (record) => record.rpo.acknowledged, Number.POSITIVE_INFINITY),
      measure('durationMs', (record) => record.durationMs, Number.POSITIVE_INFINITY),
    ],
    phases: names.map((name) => measure(name, (record) => sumOf(record, name), NOISE_MS * 4)),
    checks: checks.map((name) => ({
      name,
      a: a.checks.find((check) => check.name === name)?.ok,
      b: b.checks.find((check) => check.name === name)?.ok,
    })),
  };
}

function headOf({ drillId, scenario, engine, nodes, verdict, startedAt, tool }: DrillRecord): Head {
  return { drillId, scenario, engine, nodes, verdict, startedAt, tool };
}

function sumOf(record: DrillRecord, name: string): number | null {
  const found = record.phases.filter((phase) => phase.name === name);
  return found.length === 0 ? null : found.reduce((sum, phase) => sum + phase.durationMs, 0);
}
