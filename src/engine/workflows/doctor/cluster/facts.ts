import type { MemberList } from '../../../live/member-list.ts';
import type { ShownCertificate } from './server-certificates.ts';
import type { Vitals } from './vitals.ts';
import type { Voice } from './voices.ts';

/** What was seen of a running cluster in two looks, one after the other. */
export interface ClusterFacts {
  readonly first: MemberList;
  readonly last: MemberList;
  readonly betweenMs: number;
  /** Each endpoint asked alone; empty where only one was named. */
  readonly voices: readonly Voice[];
  /** Whether a read that needs a majority was answered; null: not tried, or not permitted. */
  readonly majorityAnswers: boolean | null;
  /** Of the etcd members that tell. */
  readonly vitals: readonly Vitals[];
  readonly certificates: readonly ShownCertificate[];
  readonly nowMs: number;
}

/** `n1`, `n1 and n2`, `n1, n2 and n3`. */
export function inWords(names: readonly string[]): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}
