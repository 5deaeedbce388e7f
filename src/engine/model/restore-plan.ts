import type { DrillRestore } from './drill-record.ts';

/** The preview of `drill run restore`. */
export interface RestorePlan extends Pick<DrillRestore, 'source' | 'snapshot' | 'point' | 'reached' | 'place'> {
  readonly state: 'preview';
  /** The word for `--confirm`. It stands for the targets, and is the same in every quarter. */
  readonly confirm: string;
  readonly product: string;
  readonly hosts: readonly {
    readonly host: string;
    readonly dataDir: string;
    readonly service: string;
    /** The version of its server. Null if it is not known. */
    readonly release: string | null;
    /** What was found there, in a few words. */
    readonly found: string;
  }[];
  /** `gap` says why the cut cannot be proven there. */
  readonly cut: { readonly means: string; readonly gap: string | null; readonly allowed: readonly string[] };
  readonly checks: readonly string[];
  readonly objectives: readonly {
    readonly name: 'rtoMs' | 'rpoMs';
    readonly limit: number;
    readonly isDefault?: true;
  }[];
  /** Set if the copy of an earlier drill is still on the targets, and is removed first. */
  readonly unfinished: { readonly operator: string; readonly startedAt: string } | null;
  /** What the operator should know before confirming, as sentences. */
  readonly risks: readonly string[];
  /** What has to be corrected before anything is changed. */
  readonly obstacles: readonly { readonly message: string; readonly hint: string }[];
}
