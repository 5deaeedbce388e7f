/** The description of one refusal rule. The texts are Markdown. */
export interface Rule {
  /** The reason for the refusal. */
  readonly cause: string;
  /** What to do about it. */
  readonly remedy: string;
  /** Set for the rules of a `DriftError`, which exits with 7 instead of 4. */
  readonly isDrift?: true;
  /** A condition or limit of lifting the rule. `overrides.ts` lists the commands that can lift it. */
  readonly overrideNote?: string;
}

/** The rules of one topic, by id. A rule appears in a second section only if it has another cause and remedy there. */
export interface Section {
  readonly title: string;
  readonly note?: string;
  readonly rules: Readonly<Record<string, Rule>>;
}
