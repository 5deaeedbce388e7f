import { finding, type Finding } from '../../../model/finding.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import { startableFindings } from '../../../disk/member-report.ts';
import { PROGRAM_NAMES, type Program } from './program.ts';

/**
 * That a recovery cannot begin here, and that the server does not come up: the second is an error wherever it stands,
 * with what the server prints. `known` are the findings so far; the one that says it already is not repeated.
 */
export function startFindings(report: MemberReport, program: Program, known: readonly Finding[]): Finding[] {
  const { startable, serverStarts, serverSays = null } = report;
  const words = serverSays === null ? '' : `: "${serverSays}"`;
  const name = PROGRAM_NAMES[program];
  if (serverStarts !== false) return startableFindings(report);
  const isTold = known.some(
    (finding) => finding.severity === 'error' && (serverSays === null || finding.message.includes(serverSays)),
  );
  if (startable.ok) {
    const cause = known.find(({ rule }) => rule === 'bolt-structure')?.message;
    const why = words === '' && cause !== undefined ? `: ${cause}` : words;
    return isTold ? [] : [finding('server-does-not-start', 'error', `${name} does not start on these files${why}`)];
  }
  const message = `cannot be started: ${startable.reason}; ${name} ends${words === '' ? ' at once' : ` with${words.slice(1)}`}`;
  return [
    finding('not-startable', 'error', message, { fix: 'Recover from another member, or restore the missing files' }),
  ];
}
