// The checks of `doctor host` that say whether the server starts and serves.
import path from 'node:path';
import * as causes from '../../../model/causes.ts';
import type { RefusedError } from '../../../errors.ts';
import type { EndpointState } from '../../../live/endpoint-state.ts';
import { adviseOnSeal } from '../../../live/seal-advice.ts';
import { shellCommand } from '../../../model/command.ts';
import { causedBy, type DoctorCheck, good, notKnown, warning, wrong } from '../../../model/doctor-check.ts';
import { type ProcessEnd, wasKilled } from '../../../model/process-end.ts';
import type { Cause } from '../../../model/troubles.ts';
import type { Product } from '../../../products/product.ts';
import type { MountTables } from '../../../sites/examine/kernel.ts';
import { reasonInLog } from '../../../sites/services/server-log.ts';
import { type LastRun, scanLastRun } from '../log/last-run.ts';
import { chooseFirst } from '../log/readings.ts';
import { judgeProcessEnd } from './end-check.ts';
import type { RescueFacts } from './lost-files.ts';

export const LOG_LINES = 400;
export const ASK_SERVER_MS = 5000;

export interface ServerFacts extends Pick<RescueFacts, 'lastCopy'> {
  readonly isRunning: boolean;
  /** What it says about itself. Null if it is stopped, or could not be asked. */
  readonly state: EndpointState | null;
  /** Null if its log was not found. */
  readonly lastRun: LastRun | null;
  /** How its last process has ended, unless it has a process that listens. */
  readonly end?: ProcessEnd | null;
  /** Its process, if that is suspended. */
  readonly suspendedPid: number | null;
  /** Why its unit cannot be started. */
  readonly block: RefusedError | null;
  /** Null if they may not be those that the server sees. */
  readonly mounts: MountTables | null;
}

export async function readLastRun(
  log: string | null,
  product: Product | null,
  { isRunning, state }: Pick<ServerFacts, 'isRunning' | 'state'>,
) {
  const runningPhase = state?.state === 'closed' ? 'starting' : 'listening';
  const phase = isRunning ? runningPhase : 'stopped';
  return log === null ? null : scanLastRun(log, (await product?.health.loadLogRules?.()) ?? null, phase);
}

/** Whether it is stopped after a failure, or ends again at every start. */
export function failsToStart({ isRunning, state, lastRun }: ServerFacts): boolean {
  return lastRun?.hasFailed === true && (!isRunning || state?.state === 'closed');
}

/** On a machine, other checks fail for as long as one of these is there. Once they pass, the server only needs starting. */
export const RECHECKED: readonly Cause[] = [
  causes.WRONG_OWNER,
  causes.WRONG_MODE,
  causes.KEY_UNREADABLE,
  causes.KEY_WRONG,
  causes.DISK_FULL,
  causes.PORT_IN_USE,
  causes.RECOVERY_LEFTOVER,
  causes.DATA_LOST,
  causes.DATA_DAMAGED,
  causes.WRONG_JOIN_SETTINGS,
];

/** @param rechecked The causes of a failed start that are only a warning here. */
export function judgeServer(server: ServerFacts, rechecked: readonly Cause[] = []): DoctorCheck[] {
  const { suspendedPid: pid, block, lastRun } = server;
  const checks: DoctorCheck[] = [];
  if (pid !== null) checks.push(wrong('process', `process ${pid} is suspended`, shellCommand('kill', '-CONT', pid)));
  if (block !== null) {
    const [fix] = block.next;
    checks.push(wrong('unit', block.reason, fix !== undefined && 'line' in fix ? fix : causes.UNIT_BLOCKED.repair));
  }
  checks.push(...judgeProcessEnd(server.end, failsToStart(server)));
  if (lastRun !== null && failsToStart(server)) checks.push(judgeEnd(lastRun, rechecked, server.end));
  else if (server.isRunning) checks.push(judgeState(server.state));
  const lasting = lastRun?.sightings.find(({ message }) => message.weight === 'lasting');
  if (lasting) checks.push(causedBy(lasting.causes[0], warning('log', lasting.line, lasting.advice.repair)));
  return checks;
}

function judgeEnd(
  { sightings, errors, lines }: LastRun,
  rechecked: readonly Cause[],
  end?: ProcessEnd | null,
): DoctorCheck {
  const ends = sightings.filter(({ message }) => message.weight === 'fatal');
  const known = chooseFirst(
    ends.filter(({ causes: [cause], hasReason }) => cause !== causes.START_FAILED || hasReason),
  );
  const fatal = known?.line ?? errors.findLast(({ isFatal }) => isFatal)?.line;
  // The last line of a server that was killed is not its reason.
  const said = fatal ?? (wasKilled(end) ? (end.signal ?? 'a kill') : reasonInLog(lines.join('\n')));
  const judge = known !== undefined && rechecked.includes(known.causes[0]) ? warning : wrong;
  return judge('start', `it ended with: ${said}`, (known?.advice ?? causes.START_FAILED).repair);
}

export const CAUSE_OF_STATE: Partial<Record<string, Cause>> = {
  sealed: causes.SEALED,
  empty: causes.NEVER_JOINED,
  removed: causes.MEMBER_REMOVED,
};

function judgeState(own: EndpointState | null): DoctorCheck {
  const name = 'serving';
  if (own === null) return notKnown(name, 'its settings do not show how to ask it');
  if (own.state === 'serving') return good(name, own.isLeader ? 'it leads' : 'it knows a leader');
  const problem = own.problem ?? 'it does not answer';
  if (['denied', 'untrusted', 'silent', 'closed'].includes(own.state)) return notKnown(name, problem);
  const cause = CAUSE_OF_STATE[own.state] ?? (own.isMute === true ? causes.NO_ANSWER : causes.NO_LEADER);
  return wrong(name, problem, own.state === 'sealed' ? adviseOnSeal(own) : cause.repair);
}

/** @param hasData Data in the directory shows that its disk is there, whatever the tables call it. */
export function judgeMounts({ mounts, isRunning }: ServerFacts, dataDir: string, hasData: boolean): DoctorCheck[] {
  if (mounts === null) return [];
  const name = 'mount';
  const wanted = mountOf(mounts.wanted, dataDir);
  const present = mountOf(mounts.present, dataDir);
  if (!hasData && wanted !== undefined && wanted.point.length > (present?.point.length ?? 1)) {
    const fix = isRunning ? `Stop the server, and mount ${wanted.point}` : shellCommand('mount', wanted.point);
    return [causedBy(causes.NOT_MOUNTED, wrong(name, `/etc/fstab lists ${wanted.point}, which is not mounted`, fix))];
  }
  if (present?.options.includes('ro') !== true || present.point === '/') return [];
  return [causedBy(causes.READ_ONLY_DISK, wrong(name, `${present.point} is read-only`, causes.READ_ONLY_DISK.repair))];
}

/** The innermost entry of a mount table that holds a directory. */
function mountOf(table: string, directory: string): { point: string; options: string[] } | undefined {
  return table
    .split('\n')
    .flatMap((line) => {
      const [source = '', escaped = '', , options = ''] = line.trim().split(/\s+/);
      if (source.startsWith('#') || !escaped.startsWith('/')) return [];
      const point = path.posix.resolve(escaped.replaceAll('\\040', ' '));
      return `${directory}/`.startsWith(point === '/' ? point : `${point}/`)
        ? [{ point, options: options.split(',') }]
        : [];
    })
    .sort((a, b) => a.point.length - b.point.length)
    .at(-1);
}
