/** What a trial restore made of a state: `ok` null when it could not be tried. */
export interface TrialResult {
  ok: boolean | null;
  detail: string;
  /** Highest ModifyIndex of a record. Consul's own header may say less: not every write moves it. */
  newestIndex?: bigint;
}

export interface Part {
  type: string;
  count: number;
  bytes: number | null;
}

/** What a state machine's snapshot holds, as far as its bytes tell. */
export interface StateContent {
  kind: 'consul' | 'nomad' | 'vault' | 'json' | 'opaque';
  parts: Part[];
  /** The index the content itself names, null where it names none. */
  lastIndex: number | null;
  /** A version inside the content (JSON); null when it has none. */
  formatVersion: number | string | null;
  /** Why it cannot be whole, at which byte of the state; null when it reads to its end. */
  problem: { byteOffset: number; message: string } | null;
  /** Only where a trial restore was asked for. */
  trial?: TrialResult;
}

/** Counts what goes by; holds no more than one field of it. */
export interface PartCounter {
  write(chunk: Uint8Array): void;
  end(): StateContent;
}
