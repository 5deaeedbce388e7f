// What releases up to 0.4.0 have finished is still reported and undone. What they have left unfinished is refused.
import { RefusedError } from '../errors.ts';

/** The last release that continues everything that an earlier one has begun. */
export const FINISHING_RELEASE = 'raft-inspector 0.5.0';

/** @param tool The version that a plan records. */
export function isOldRelease(tool: string): boolean {
  return /^0\.[1-4]\./.test(tool);
}

/**
 * @param subject What is unfinished, such as "plan 5c2e91".
 * @param otherwise A way on that needs no other release, as a sentence.
 */
export function oldReleaseError(subject: string, otherwise?: string): RefusedError {
  return new RefusedError(
    'old-release',
    `${subject} is from release 0.4.0 or earlier, and this version does not carry it out`,
    [`Finish it with ${FINISHING_RELEASE}`, otherwise].filter(Boolean).join('. '),
  );
}
