/** Why etcd does not come up, and what it prints then. */
export interface Refusal {
  /** Completes "etcd does not start: ". */
  why: string;
  /** A part of its output that stands there word for word; null where that depends on the damage. */
  says: string | null;
  file?: string | null;
  byteOffset?: number | null;
  /** What to do, where it is not the usual thing. */
  fix?: string;
  /** Rule of the finding: of one that tells the same already, or of a new one. Default `server-does-not-start`. */
  rule?: string;
}

/** A refusal; or that it comes up; or null where that depends on the patch release, or it only half works. */
export type Judgement = Refusal | boolean | null;
