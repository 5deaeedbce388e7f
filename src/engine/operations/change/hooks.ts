import fs from 'node:fs';
import type { RunningHook } from '../../model/change-record.ts';
import { thisOrigin } from '../../sites/lock-holder.ts';
import { orElse } from '../../system/or-else.ts';
import { readCommandState } from '../steps/command-once.ts';

const MAX_STATE_BYTES = 1024;

/** Only the machine that has started a hook can see it end. For any other one, it may run until its time limit. */
export function mayStillRun(hook: RunningHook | null | undefined): hook is RunningHook {
  if (hook == null) return false;
  if (hook.origin !== thisOrigin()) return Date.now() < Date.parse(hook.until);
  const facts = orElse(() => fs.statSync(hook.file), null);
  return facts?.isFile() === true && facts.size <= MAX_STATE_BYTES && readCommandState(hook.file).state === 'running';
}
