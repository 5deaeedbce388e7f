// Any word is a valid name for a directory, so a slip of the hand would put the backups where nobody looks for them.
import fs from 'node:fs';
import { UsageError } from '../../errors.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { orElse } from '../../system/or-else.ts';

/** A scheme after a quote, a space or other text, or that of S3 with a wrong or missing colon. */
const BUCKET = /[a-z][a-z0-9]:\/\/|^[^\p{L}\p{N}./]*s3a?(?:\s*[:;：]|\/\/)/iu;
/** As the shell, Kubernetes, Windows and templates write one, and `%i` of a systemd unit. */
const VARIABLE = /\$[{(A-Za-z_]|%[A-Za-z_]\w+%|%i(?!\w)|\{\{.*\}\}/;
const HOME = /^~[\w.-]*(?:\/|$)/;

/**
 * Judges only the parts of the path that do not exist yet.
 * @throws {UsageError} If they are plainly a mistyped bucket, or a variable that nothing has expanded.
 */
export function refuseMistypedDirectory(location: string): void {
  const from = findFirstNewPart(location);
  const name = location.slice(from);
  const refuse = (problem: string, advice: string) =>
    new UsageError(
      `--repo ${shellQuote(location)} ${problem}, and would become a new directory on this machine`,
      `${advice}. If you mean that directory, create it first: mkdir -p -m 700 -- ${shellQuote(location)}`,
    );
  if (BUCKET.test(name))
    throw refuse('looks like a bucket', 'Write s3://bucket/prefix, without quotes or spaces as part of the value');
  if (VARIABLE.test(name)) throw refuse('holds a variable that was not expanded', 'Write the value of the variable');
  if (from === 0 && HOME.test(name)) throw refuse('begins with a ~ that was not expanded', 'Write the whole path');
}

/** A part that cannot be examined counts as existing, and the store then reports why. */
function findFirstNewPart(location: string): number {
  for (const { index, 0: part } of location.matchAll(/[^/]+/g)) {
    const upToPart = location.slice(0, index + part.length);
    if (orElse(() => fs.lstatSync(upToPart, { throwIfNoEntry: false }) === undefined, false)) return index;
  }
  return location.length;
}
