import { CheckFailedError } from '../../../errors.ts';

/**
 * Encodes the edited text of a file. What the decoder has replaced, such as the Latin-1 of an old comment, gets its
 * bytes back. ASCII always decodes as itself, so each stretch of other characters stands for one stretch of other bytes.
 * @throws {CheckFailedError} If it is not certain which bytes a stretch stands for.
 */
export function encodeEdit(before: Buffer, edited: string, shown: string): Buffer {
  const old = before.toString();
  const originals = (before.toString('latin1').match(/\P{ASCII}+/gu) ?? [])
    .map((bytes) => Buffer.from(bytes, 'latin1'))
    .filter((bytes) => bytes.toString().includes('\ufffd'));
  const stretches = [...edited.matchAll(/\P{ASCII}+/gu)].filter(([text]) => text.includes('\ufffd'));
  const removed = originals.length - stretches.length;
  const parts: Buffer[] = [];
  let from = 0;
  for (const [at, { 0: text, index }] of stretches.entries()) {
    const end = index + text.length;
    const isInPlace = removed === 0 || old.startsWith(edited.slice(0, end));
    const bytes = isInPlace ? originals[at] : old.endsWith(edited.slice(index)) ? originals[at + removed] : undefined;
    if (bytes?.toString() !== text)
      throw new CheckFailedError(
        `${shown} cannot be changed, because the change would move text that is not UTF-8`,
        "Save the server's settings as UTF-8. Then run the same command again",
      );
    parts.push(Buffer.from(edited.slice(from, index)), bytes);
    from = end;
  }
  return Buffer.concat([...parts, Buffer.from(edited.slice(from))]);
}
