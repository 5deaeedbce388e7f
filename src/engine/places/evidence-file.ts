import { headText, readTextFile } from '../system/text-file.ts';
import { type Evidence, looksLikeEvidence as textLooksLikeEvidence } from '../model/evidence.ts';
import { parseEvidence } from '../model/parse-evidence.ts';
import { FileSource } from '../system/file-source.ts';

const HEAD_BYTES = 1024;
const MAX_BYTES = 64 * 1024 ** 2;

/** Whether a regular file begins like evidence. Never throws. */
export function looksLikeEvidence(file: string): boolean {
  try {
    const source = FileSource.open(file);
    try {
      return textLooksLikeEvidence(headText(source.read(0, HEAD_BYTES)));
    } finally {
      source.close();
    }
  } catch {
    return false;
  }
}

/**
 * Reads an evidence file as a place.
 * @throws {UnreadableError} When it is too large, or not UTF-8. @throws {CorruptDataError} When it is cut short, or was
 * changed.
 */
export async function openEvidence(
  file: string,
  shown: string,
): Promise<{ kind: 'evidence'; evidence: Evidence; own: string | null }> {
  const evidence = await parseEvidence(readTextFile(file, MAX_BYTES, shown), shown);
  return { kind: 'evidence', evidence, own: evidence.report.label };
}
