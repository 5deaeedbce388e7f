// Scripts that were written for 0.3.0 look for these two ids among the causes of a message.
import { START_FAILED, STOPPED } from '../../../model/causes.ts';
import type { Cause } from '../../../model/troubles.ts';

const RELEASED: readonly (readonly [Cause, RegExp])[] = [
  [STOPPED, /failed to reach the peer|failed to heartbeat to|No known Consul servers/i],
  [START_FAILED, /panic: |"level":"fatal"|Error initializing |Error starting agent/i],
  [START_FAILED, /Failed at step|Failed with result 'exit-code'|Start request repeated too quickly/i],
];

/** The general causes that a record keeps in the JSON, whichever more exact one it has. They decide nothing. */
export function findReleasedCauses(record: string): Cause[] {
  return RELEASED.filter(([, words]) => words.test(record)).map(([cause]) => cause);
}
