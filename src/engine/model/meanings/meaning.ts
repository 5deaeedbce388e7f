/** What a finding says of the disk beyond its own words. */
export interface Meaning {
  /** The server does not start on it, or lacks something that it held. */
  isNotWhole?: true;
  /** It may lack what it acknowledged, so it does not count for the proof. Completes "it does not count: ". */
  uncounted?: string;
  /** What its state machine held cannot be read in full: only the log can give it back. */
  isStateLost?: true;
  /** Its `fix` says what is left to do when this is the last disk and it cannot be the source. */
  namesWayOut?: true;
}

/** By rule; a finding of severity `info` means nothing. Errors make a disk not whole, whatever their rule is. */
export type Meanings = Readonly<Record<string, Meaning>>;
