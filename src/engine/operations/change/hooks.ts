import fs from 'node:fs';
import type { RunningHook } from '../../model/change-record.ts';
import { thisOrigin } from '../../sites/lock-holder.ts';
import { orElse } from '../../system/or-else.ts';
import { readCommandState } from '../steps/command-once.ts';

const MAX_STATE_BYTES = 1024;
/** A later end comes from a wrong clock or from damage, and would hold back every change. */
const LONGEST_MS = 7 * 86_400_000;

/** Only the machine that has started a hook can see it end. For any other one, it may run until its time limit. */
export function mayStillRun(hook: RunningHook | null | undefined): hook is RunningHook {
  if (hook == null) return false;
  const leftMs = Date.parse(hook.until) - Date.now();
  if (hook.origin !== thisOrigin()) return leftMs > 0 && leftMs < LONGEST_MS;
  const facts = orElse(() => fs.statSync(hook.file), null);
  return facts?.isFile() === true && facts.size <= MAX_STATE_BYTES && readCommandState(hook.file).state === 'running';
}
