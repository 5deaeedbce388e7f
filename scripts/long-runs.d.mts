export interface LongRun {
  readonly title: string;
  readonly files: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}
export function longRuns(seed: string): LongRun[];
