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

/** Facts about this host and its processes. */
export interface HostFacts {
  readonly host: string;
  readonly bootId: string;
  /** Set in a container, whose process ids mean nothing to others that share its host name. */
  readonly pidSpace?: string | undefined;
  /** Start of a running process in clock ticks; 0 where unknown; null when no such process runs. */
  startTicksOf(pid: number): number | null;
}

/**
 * Returns `held` if the lock's process is running, `stale` if it has certainly ended, and `elsewhere` if another host
 * wrote the lock, so that this one cannot tell.
 */
export function lockStanding(record: LockRecord, facts: HostFacts): 'held' | 'stale' | 'elsewhere' {
  // Containers on one machine share the boot id but not the host name, and their process ids mean nothing here.
  if (record.host !== facts.host) return 'elsewhere';
  if (record.bootId !== '' && facts.bootId !== '' && record.bootId !== facts.bootId) return 'stale';
  const ticks = facts.startTicksOf(record.pid);
  if (ticks === null) return 'stale';
  return record.startTicks !== 0 && ticks !== 0 && ticks !== record.startTicks ? 'stale' : 'held';
}

export const LOCK_FILE = 'LOCK';
