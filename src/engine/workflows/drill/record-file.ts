import { CorruptDataError, UnreadableError } from '../../errors.ts';
import { type DrillRecord, drillRecordSchema } from '../../model/drill-record.ts';
import { readTextFile } from '../../system/text-file.ts';

/** Largest record that is read, in bytes. */
export const MAX_RECORD_BYTES = 32 * 1024 * 1024;

/**
 * Reads the record of a drill.
 * @throws {UnreadableError} When the file cannot be read. @throws {CorruptDataError} When it is not a record, or of a
 * newer version.
 */
export function readRecord(file: string): DrillRecord {
  const text = readTextFile(file, MAX_RECORD_BYTES);
  const hint = 'Records are written by drill run: record.json, or a file of the history';
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw new CorruptDataError(file, 0, `is not JSON (${(cause as Error).message})`, hint, { cause });
  }
  const version = (document as { version?: unknown } | null)?.version;
  if (typeof version === 'number' && version > 1)
    throw new UnreadableError(
      file,
      `is a record of version ${version}; this tool reads version 1`,
      'Use a newer raft-inspector',
    );
  const parsed = drillRecordSchema.safeParse(document);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const problem = `is not the record of a drill (${issue?.path.map(String).join('.')} ${issue?.message ?? ''})`;
  throw new CorruptDataError(file, 0, problem, hint);
}
