import type { DoctorCheck } from '../../../model/doctor-check.ts';
import { showList, showSize } from '../../../model/measure-words.ts';
import type { SetAside } from '../../../sites/examine/set-aside.ts';

/** Names the data that changes have set aside. It is no fault, but it is the first thing to look at on a full disk. */
export function withSetAside(checks: readonly DoctorCheck[], found: readonly SetAside[]): DoctorCheck[] {
  if (found.length === 0) return [...checks];
  const places = showList(found.map(({ directory, bytes }) => `${directory} (${showSize(bytes)})`));
  const detail = `earlier data that was set aside is in ${places}`;
  const advice =
    `The ${detail}. recover clean removes it from a healthy cluster. Until then, if no recovery or undo is ` +
    'unfinished, it can be moved to another disk while the server runs';
  const others = checks
    .filter(({ name, ok }) => name !== 'leftovers' || ok !== true)
    .map((check) =>
      check.name === 'disk-space' && check.fix !== undefined ? { ...check, fix: `${check.fix}. ${advice}` } : check,
    );
  return [...others, { name: 'leftovers', ok: null, detail: `${detail}; recover clean removes it` }];
}
