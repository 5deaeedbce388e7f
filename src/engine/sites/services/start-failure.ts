// Says why a server has ended at its start. How its process has ended counts more than the last line of its log.
import { PartialError } from '../../errors.ts';
import { describeEnd, mayLackMemory, type ProcessEnd, wasKilled } from '../../model/process-end.ts';
import { fatalInLog, type IsKnownEnd, reasonInLog } from './server-log.ts';

/** The advice for a server that may lack memory, as sentences without the last full stop. */
export function adviseOnMemory({ isOutOfMemory, memoryLimitBytes }: ProcessEnd): string {
  const remedy = memoryLimitBytes === null ? 'free memory on its machine, or add some' : 'raise its memory limit';
  return isOutOfMemory
    ? `The server needs more memory, so ${remedy}`
    : `If the kernel's log on its machine shows that memory ran out, ${remedy}`;
}

/** Null if neither of them says anything. */
export function explainEnd(end: ProcessEnd | null, log: string | null, isKnownEnd?: IsKnownEnd): string | null {
  if (wasKilled(end)) {
    // The log may hold earlier starts, and only a crash can have logged its reason.
    const fatal = mayLackMemory(end) ? null : fatalInLog(log);
    return fatal === null ? describeEnd(end) : `${describeEnd(end)}: ${fatal}`;
  }
  const reason = reasonInLog(log, isKnownEnd);
  if (end === null || reason === null) return reason ?? (end && describeEnd(end));
  return fatalInLog(log) === null ? `${describeEnd(end)}, and its log says: ${reason}` : reason;
}

/** A server has ended at its start. Its service does not know its product, whose messages may give a better reason. */
export class EndedAtStartError extends PartialError {
  /** @param explain Makes the error, and uses `isKnownEnd` to find its reason. */
  constructor(readonly explain: (isKnownEnd?: IsKnownEnd) => PartialError) {
    const { message, hint } = explain();
    super(message, hint);
  }
}

/** A server was killed at its start, perhaps for lack of memory. */
export class KilledAtStartError extends PartialError {
  /** @param subject The beginning of the message. */
  constructor(
    readonly subject: string,
    readonly end: ProcessEnd,
  ) {
    super(`${subject}: ${describeEnd(end)}`, `${adviseOnMemory(end)}. Then run the same command again`);
  }
}

/** @throws {KilledAtStartError} */
export function throwIfKilled(subject: string, end: ProcessEnd | null): void {
  if (end !== null && mayLackMemory(end)) throw new KilledAtStartError(subject, end);
}
