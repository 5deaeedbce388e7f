import type { Fact } from '../../../cluster/fact.ts';
import type { Decision, HostDecision } from '../../../cluster/situation/decision.ts';
import type { WritesAtRisk } from '../../../cluster/verdicts.ts';
import type { LiveMember } from '../../../live/member-list.ts';
import type { Command } from '../../../model/command.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { Cause, RepairSite } from '../../../model/troubles.ts';
import type { PodState } from '../../../model/workload.ts';
import type { ServerFacts } from '../host/server-checks.ts';
import { describeAlternative } from '../log/explain.ts';
import type { ExplainedSighting } from '../log/readings.ts';
import type { LinkFindings } from './links.ts';

export interface PlannedRepair extends Pick<HostDecision, 'action' | 'relation'>, Pick<Decision, 'renewsLog'> {
  readonly atRisk: WritesAtRisk | undefined;
}

export function findCourse(situation: Fact<Decision>, name: string): PlannedRepair | undefined {
  if (!situation.isKnown) return undefined;
  const { hosts, atRisk, renewsLog } = situation.value;
  const own = hosts.find(({ host }) => host === name);
  return own && { ...own, renewsLog, atRisk: atRisk.find(({ host }) => host === name) };
}

export interface AuditFile {
  readonly path: string;
  /** The file system that holds it. Null if that could not be read. */
  readonly volume: { readonly mountPoint: string; readonly totalBytes: number; readonly freeBytes: number } | null;
  /** Makes the server open its audit files again. Null for a container. */
  readonly reopen: Command | null;
}

/** What was found on one host. */
export interface HostFindings extends LinkFindings {
  /** An address that a healthy member advertises to its clients, and at which nothing listens. */
  readonly closedAddress?: string | undefined;
  readonly host: string;
  /** Its entry in the member list, if that could be read and has one. */
  readonly member: LiveMember | undefined;
  /** Null if the host could not be used. Its only check then says why. */
  readonly server: ServerFacts | null;
  /** Why it could not be used. */
  readonly obstacle: 'unreachable' | 'settings' | 'other' | null;
  readonly checks: readonly DoctorCheck[];
  /** Whether its data is known to hold no entry. */
  readonly isBlank: boolean;
  readonly data: Pick<MemberReport, 'clusterId' | 'memberId' | 'confState'> | null;
  /** What `recover run` would do with it. Absent if the situation is unknown. */
  readonly course?: PlannedRepair | undefined;
  /** What its orchestrator reports, if it has one. */
  readonly pod?: PodState | undefined;
  /** The id that its settings or its files give it. */
  readonly id?: string | null;
  /** The setting that names its cluster, with its value, such as `region global`. */
  readonly cluster?: string | undefined;
  /** Set if its server could not give the member list when it was asked alone. */
  readonly failsRequests?: boolean;
  /** The address at which the other members look for it. */
  readonly peerAddress?: string | null;
  /** Set if its log says that it cannot write to this file. */
  readonly auditFile?: AuditFile | undefined;
  /** Null for a container, and for a server that an installer manages. */
  readonly site: RepairSite | null;
  /** A checksum of the files that a remedy would copy. Absent if no log suggests one, or if a file is missing. */
  readonly sharedFiles?: string | undefined;
  /** Set if the remedy for its fault has been applied already. */
  readonly hasRemedy?: boolean;
  /** Set for a container of Docker or Podman. */
  readonly start?: Command | undefined;
  readonly restart: Command | null;
  readonly unseal: Command | null;
}

/** A cause, with what shows it and what repairs it. */
export interface Fault {
  readonly cause: Cause;
  readonly evidence: readonly string[];
  /** These two are sentences for this case, which are more exact than those of the cause. */
  readonly summary?: string | undefined;
  readonly repair?: string | undefined;
  /** The command that removes the cause, if that takes no decision. */
  readonly command?: Command | null | undefined;
  readonly unconfirmed?: readonly string[];
  /** Set if the cause is only a symptom, and nothing has shown its reason. */
  readonly isUnexplained?: boolean;
  /** Set if the server comes back in another way than its cause says. */
  readonly returns?: Cause['returns'];
}

export function returnOf({ cause, returns = cause.returns }: Fault): Cause['returns'] {
  return returns;
}

/** The fault that a record shows. What has to be corrected before a start remains so, whatever reason its words give. */
export function faultFromLog({ causes, advice, usualCause }: ExplainedSighting, evidence: readonly string[]): Fault {
  const [cause, ...others] = causes;
  return {
    cause,
    summary: advice.summary,
    repair: advice.repair,
    evidence,
    unconfirmed: ['Only the log shows this cause.', ...others.map(describeAlternative)],
    ...(usualCause.returns === 'restart' && { returns: 'restart' }),
  };
}
