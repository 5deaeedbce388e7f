/** Something that was observed, or that is unknown for a reason. The value cannot be read before that is checked. */
export type Fact<T> = { readonly isKnown: true; readonly value: T } | Unknown;

export interface Unknown {
  readonly isKnown: false;
  /** Completes "…, because ". */
  readonly reason: string;
}

export function observed<T>(value: T): Fact<T> {
  return { isKnown: true, value };
}

export function unknown(reason: string): Unknown {
  return { isKnown: false, reason };
}
