// The faults that only the orchestrator of a server shows.
import * as causes from '../../../model/causes.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import type { Cause } from '../../../model/troubles.ts';
import type { PodStanding, PodState } from '../../../model/workload.ts';
import type { Fault } from './facts.ts';

const CAUSE_OF_STANDING: Partial<Record<PodStanding, Cause>> = {
  'node-lost': causes.NODE_LOST,
  unschedulable: causes.POD_UNSCHEDULABLE,
  stuck: causes.POD_STUCK,
};

/** Why a server cannot run, whatever its settings and its data are. */
export function findPodFault(pod: PodState | undefined): Fault | null {
  const cause = pod && CAUSE_OF_STANDING[pod.standing];
  return pod === undefined || cause === undefined ? null : { cause, evidence: [pod.reason], command: pod.repair };
}

/** Gives the checks of a full volume the command that enlarges it. */
export function withPodFixes(checks: readonly DoctorCheck[], pod: PodState | undefined): readonly DoctorCheck[] {
  const command = pod?.enlarge;
  if (command == null) return checks;
  return checks.map((check) =>
    check.name === 'disk-space' && check.fix !== undefined
      ? { ...check, fix: command.line, fixCommand: command }
      : check,
  );
}

/** The fault that a check of the workload has found. */
export function faultOfCheck(checks: readonly DoctorCheck[], cause: Cause): Fault | null {
  const check = checks.find((each) => each.cause === cause);
  return check === undefined ? null : { cause, evidence: [check.detail], command: check.fixCommand };
}
