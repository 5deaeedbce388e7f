import type { InspectorError } from '../errors.ts';

/** A change to a settings file that was tried in memory and has not been written. */
export interface DraftedEdit {
  readonly host: string;
  readonly file: string;
  /** The names of the settings that change. */
  readonly settings: readonly string[];
}

/** What can be known about a change before it begins. */
export interface Forecast {
  /** Each would make the change fail, so nothing is changed while there is one. */
  readonly obstacles: readonly InspectorError[];
  /** What the operator should know before confirming, as sentences. */
  readonly warnings: readonly string[];
  /** Those of the warnings that ask for a step after the change, and are repeated then. */
  readonly followUps?: readonly string[];
  readonly edits: readonly DraftedEdit[];
}

export const CLEAR_FORECAST: Forecast = { obstacles: [], warnings: [], edits: [] };

export function mergeForecasts(forecasts: readonly Partial<Forecast>[]): Forecast {
  const followUps = [...new Set(forecasts.flatMap((each) => each.followUps ?? []))];
  return {
    ...(followUps.length > 0 && { followUps }),
    obstacles: forecasts.flatMap(({ obstacles = [] }) => obstacles),
    warnings: [...new Set(forecasts.flatMap(({ warnings = [] }) => warnings))],
    edits: forecasts.flatMap(({ edits = [] }) => edits),
  };
}
