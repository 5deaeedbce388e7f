/** Why the values that a recovered cluster serves are not proven to be those that the source's log wrote. */
export interface SourceCheck {
  readonly host: string;
  /**
   * - `repairable`: values are damaged, and `--repair-values` puts the true ones back.
   * - `damaged`: the data is damaged, and only a new recovery from the original files can repair it.
   * - `unknown`: the comparison could not be made.
   */
  readonly verdict: 'repairable' | 'damaged' | 'unknown';
  readonly reason: string;
  /** The keys that do not hold what the log wrote, at most 1,000. */
  readonly keys: readonly string[];
}
