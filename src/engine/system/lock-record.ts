import { FieldError, parseFields } from '../model/json-fields.ts';

/** The size limit of a lock file. */
export const MAX_LOCK_BYTES = 4096;

/**
 * The process that holds a data directory. It is one line of JSON in `<data>/LOCK`, written before anything else is
 * opened.
 */
export interface LockRecord {
  readonly pid: number;
  /** The start of the process in clock ticks since boot, or 0 if unknown. It detects a reused process id. */
  readonly startTicks: number;
  readonly host: string;
  /** Changes with each boot of the host, so that a lock never survives a reboot. Empty if the system has none. */
  readonly bootId: string;
  /** RFC 3339. */
  readonly since: string;
}

export function encodeLockRecord(record: LockRecord): string {
  return `${JSON.stringify({ version: 1, ...record })}\n`;
}

/** @throws {RangeError} When the bytes are not a lock record. */
export function parseLockRecord(bytes: Uint8Array): LockRecord {
  try {
    if (bytes.length > MAX_LOCK_BYTES) throw new FieldError(`the lock file is longer than ${MAX_LOCK_BYTES} bytes`);
    const fields = parseFields(bytes, 'the lock file');
    fields.constant('version', 1);
    const record: LockRecord = {
      pid: fields.counter('pid'),
      startTicks: fields.counter('startTicks'),
      host: fields.text('host', { maxBytes: 256, mayBeEmpty: true }),
      bootId: fields.text('bootId', { maxBytes: 64, mayBeEmpty: true }),
      since: fields.text('since', { maxBytes: 64 }),
    };
    fields.end();
    if (record.pid < 1) throw new FieldError('the lock file names no process');
    return record;
  } catch (error) {
    if (error instanceof FieldError) throw new RangeError(error.message, { cause: error });
    throw error;
  }
}

export const LOCK_FILE = 'LOCK';
