// The check of how the last process of a server has ended.
import { OUT_OF_MEMORY } from '../../../model/causes.ts';
import { causedBy, type DoctorCheck, warning, wrong } from '../../../model/doctor-check.ts';
import { describeEnd, mayLackMemory, type ProcessEnd, wasKilled } from '../../../model/process-end.ts';
import { adviseOnMemory } from '../../../sites/services/start-failure.ts';

export const END_CHECK = 'ended';

/**
 * Only the supervisor's word proves a lack of memory. Anybody may have sent a signal.
 * @param hasLoggedWhy Whether its log has the reason of a failure, to which an exit code adds nothing.
 */
export function judgeProcessEnd(end: ProcessEnd | null | undefined, hasLoggedWhy: boolean): DoctorCheck[] {
  if (end == null) return [];
  const detail = describeEnd(end);
  if (end.isOutOfMemory) return [causedBy(OUT_OF_MEMORY, wrong(END_CHECK, detail, adviseOnMemory(end)))];
  if (mayLackMemory(end)) return [warning(END_CHECK, detail, adviseOnMemory(end))];
  return hasLoggedWhy && !wasKilled(end) ? [] : [{ name: END_CHECK, ok: null, detail }];
}
