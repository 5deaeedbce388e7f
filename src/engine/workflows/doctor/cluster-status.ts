// Condenses what doctor has found about a cluster and its backups into one row. It judges nothing by itself.
import { EXIT, type ExitCode, type InspectorError } from '../../errors.ts';
import { command, type Command, formatCommand } from '../../model/command.ts';
import { checkStatus, type DoctorCheck, overallState } from '../../model/doctor-check.ts';
import { RESTORE_DRILL } from '../../model/drill-names.ts';
import { showList, showTime } from '../../model/measure-words.ts';
import type { OtherChanges } from '../../operations/change/notices.ts';
import { type Examination, NoListError } from './cluster/examine.ts';
import type { Investigation } from './diagnose/investigate.ts';

export type Health = 'healthy' | 'degraded' | 'down' | 'unknown';
export type BackupState = 'protected' | 'unproven' | 'unprotected' | 'unknown';

export interface BackupFacts {
  readonly product: string | null;
  readonly checks: readonly DoctorCheck[];
  readonly lossMs: number | null;
  readonly provenAt: string | null;
  /** Null if there is no backup to drill with. */
  readonly drill: { readonly dueMs: number | null; readonly isDue: boolean; readonly lapse: string | null } | null;
}

/** What is known of one profile. The time may have run out after any part of it. */
export interface StatusFacts {
  readonly profile: string;
  product: string | null;
  seen?: Examination | NoListError;
  investigation?: Investigation;
  changes?: OtherChanges;
  /** The commands that doctor would print. */
  next?: readonly Command[];
  /** Why the rest is not known. */
  failure?: InspectorError;
  /** Null without a repository. */
  backup: BackupFacts | InspectorError | null;
}

export interface ClusterStatus {
  profile: string;
  /** Null if it is not known. */
  product: string | null;
  health: Health;
  /** Null without a repository. */
  backup: BackupState | null;
  /** The id of doctor's cause, or the name of its failed check, if this row decides the exit code. */
  cause: string | null;
  clusterId: string | null;
  voters: number | null;
  healthyVoters: number | null;
  /** How many more voters may fail. */
  margin: number | null;
  /** A disaster now would lose the writes of at most this long. */
  lossMs: number | null;
  provenAt: string | null;
  isDrillDue: boolean;
  /** Null without a backup, and if the drill is due for another reason than its age. */
  drillDueAt: string | null;
  change: 'running' | 'unfinished' | null;
  /** When the first certificate expires. */
  certificateEndsAt: string | null;
  /** The worst of what needs attention, as a sentence without a full stop. */
  problem: string | null;
}

interface Problem {
  readonly cause: string | null;
  readonly text: string;
  /** Doctor is the default. */
  readonly next?: Command | undefined;
}

const toTime = (atMs: number | null | undefined): string | null => (atMs == null ? null : new Date(atMs).toISOString());
const isKnown = (backup: StatusFacts['backup']): backup is BackupFacts => backup !== null && 'checks' in backup;

function listChecks({ seen, investigation }: StatusFacts): readonly DoctorCheck[] {
  return investigation?.checks ?? (seen === undefined || seen instanceof NoListError ? [] : seen.checks);
}

function judgeHealth(facts: StatusFacts): Health {
  const { seen, investigation } = facts;
  if (seen === undefined) return 'unknown';
  if (seen instanceof NoListError) {
    // Silence proves nothing, but a host shows whether its server runs.
    const hosts = investigation?.hosts ?? [];
    const stopped = hosts.filter(
      ({ kind, checks }) => kind !== null && !checks.some(({ name }) => name === 'serving' || name === 'host'),
    );
    return stopped.length > 0 && stopped.length >= hosts.length / 2 ? 'down' : 'unknown';
  }
  const checks = listChecks(facts);
  const majority = checks.find(({ name }) => name === 'majority');
  // The members that could not be asked may have a leader.
  if (
    seen.list.leader === null
      ? majority?.isUnknown !== true
      : checks.some(({ name, ok }) => name === 'commit' && ok === false)
  )
    return 'down';
  const state = overallState(checks);
  if (state === 'ill' || investigation?.diagnosis != null) return 'degraded';
  return state === 'well' && investigation !== undefined ? 'healthy' : 'unknown';
}

function judgeBackup(backup: StatusFacts['backup']): BackupState | null {
  if (!isKnown(backup)) return backup && 'unknown';
  if (overallState(backup.checks) === 'ill') return 'unprotected';
  return backup.checks.find(({ name }) => name === 'restore')?.ok === true ? 'protected' : 'unproven';
}

const ofCheck = (check: DoctorCheck | undefined, isCause: boolean): Problem[] =>
  check === undefined
    ? []
    : [{ cause: isCause ? (check.cause?.id ?? check.name) : null, text: check.brief ?? check.detail }];

function explainHealth(facts: StatusFacts): Problem {
  const { seen, investigation, changes, failure, next } = facts;
  const diagnosis = investigation?.diagnosis;
  if (diagnosis != null) {
    const where = diagnosis.servers.length === 0 ? '' : `: ${showList(diagnosis.servers)}`;
    // The faults of a change that stopped halfway must not be repaired by hand.
    const isContinued = changes?.next.some((each) => next?.[0] && formatCommand(each) === formatCommand(next[0]));
    const unfinished = isContinued ? changes?.findings.find(({ rule }) => rule === 'change-unfinished') : undefined;
    return { cause: diagnosis.cause, text: unfinished?.message ?? diagnosis.summary + where, next: next?.[0] };
  }
  const checks = listChecks(facts);
  const [failed] = ofCheck(checks.find(({ ok }) => ok === false) ?? checks.find(({ isUnread }) => isUnread), true);
  const error = seen instanceof NoListError ? seen.error : failure;
  return failed ?? { cause: error?.code.toLowerCase() ?? 'unknown', text: error?.message ?? 'it was not examined' };
}

function explainBackup({ backup }: StatusFacts): Problem {
  if (!isKnown(backup)) return { cause: 'repository', text: `the backup cannot be read: ${backup?.message}` };
  const [failed] = ofCheck(
    backup.checks.find(({ ok }) => ok === false),
    true,
  );
  return failed ?? { cause: null, text: '' };
}

function explainDrill({ profile, backup }: StatusFacts): Problem[] {
  const drill = isKnown(backup) ? backup.drill : null;
  if (drill?.isDue !== true) return [];
  const since = drill.dueMs === null ? '' : ` since ${showTime(drill.dueMs)}`;
  const text = `a restore drill is due${drill.lapse === null ? since : `, because ${drill.lapse}`}`;
  return [{ cause: 'drill-due', text, next: command('drill run', [RESTORE_DRILL], { profile }) }];
}

/** These leave the exit code as it is. */
function listWarnings(facts: StatusFacts): Problem[] {
  const { profile, backup, changes, investigation } = facts;
  const isWarning = (check: DoctorCheck): boolean => checkStatus(check) === 'warning';
  const ofBackup = isKnown(backup) ? backup.checks.filter(isWarning) : [];
  // The margin has its column.
  const ofCluster = listChecks(facts).filter((check) => isWarning(check) && check.name !== 'margin');
  const rehearse = command('snapshot rehearse', [], { profile });
  return [
    ...(changes?.findings ?? []).map(({ message }) => ({ cause: null, text: message, next: changes?.next[0] })),
    ...(investigation?.hosts ?? []).flatMap(({ host, checks }) =>
      checks.filter(({ ok }) => ok === false).map(({ detail }) => ({ cause: null, text: `${host}: ${detail}` })),
    ),
    ...ofCheck(
      ofCluster.find(({ name }) => name.endsWith('certificates')),
      false,
    ),
    // A rehearsal is all that a backup without any proof lacks. Doctor explains the rest.
    ...ofBackup.map(({ name, brief, detail }) => ({
      cause: null,
      text: brief ?? detail,
      next: name === 'restore' && isKnown(backup) && backup.provenAt === null ? rehearse : undefined,
    })),
    ...ofCheck(ofCluster[0], false),
  ];
}

/** The worst comes first, in the order of the exit codes. */
function findProblem(facts: StatusFacts, health: Health, backup: BackupState | null): Problem | undefined {
  return [
    ...(health === 'down' || health === 'degraded' ? [explainHealth(facts)] : []),
    ...(backup === 'unprotected' ? [explainBackup(facts)] : []),
    ...(health === 'unknown' ? [explainHealth(facts)] : []),
    ...(backup === 'unknown' ? [explainBackup(facts)] : []),
    ...explainDrill(facts),
    ...listWarnings(facts),
  ][0];
}

function describeMembers({ seen }: StatusFacts) {
  const found = seen instanceof NoListError || seen?.list.members.length === 0 ? undefined : seen;
  if (found === undefined)
    return { clusterId: null, voters: null, healthyVoters: null, margin: null, certificateEndsAt: null };
  const voters = found.list.members.filter(({ role }) => role === 'voter');
  return {
    clusterId: found.list.clusterId,
    voters: voters.length,
    healthyVoters: voters.filter(({ healthy }) => healthy).length,
    margin: found.list.leader === null ? null : found.list.failuresTolerated,
    certificateEndsAt: toTime(found.certificateEndsMs),
  };
}

function describeBackup({ backup }: StatusFacts) {
  const { lossMs = null, provenAt = null, drill = null } = isKnown(backup) ? backup : {};
  return { lossMs, provenAt, isDrillDue: drill?.isDue === true, drillDueAt: toTime(drill?.dueMs) };
}

/** Returns the row, and the one command for its problem. */
export function summarizeStatus(facts: StatusFacts): { row: ClusterStatus; next: Command | null } {
  const { profile, changes } = facts;
  const [health, backup] = [judgeHealth(facts), judgeBackup(facts.backup)];
  const problem = findProblem(facts, health, backup);
  const isOpen = changes?.findings.some(({ rule }) => rule === 'change-unfinished' || rule === 'drill-copy') === true;
  const row: ClusterStatus = {
    profile,
    product: facts.product ?? (isKnown(facts.backup) ? facts.backup.product : null),
    health,
    backup,
    cause: problem?.cause ?? null,
    ...describeMembers(facts),
    ...describeBackup(facts),
    change: changes?.isRunning === true ? 'running' : isOpen ? 'unfinished' : null,
    problem: problem?.text ?? null,
  };
  return { row, next: problem === undefined ? null : (problem.next ?? command('doctor', [], { profile })) };
}

/** A fault that is known counts for more than a cluster that is not. */
export function chooseExit(rows: readonly ClusterStatus[]): ExitCode {
  const has = (...states: string[]): boolean =>
    rows.some(({ health, backup }) => states.includes(health) || states.includes(backup ?? ''));
  if (has('degraded', 'down', 'unprotected')) return EXIT.findings;
  if (has('unknown')) return EXIT.unreachable;
  return rows.some(({ isDrillDue }) => isDrillDue) ? EXIT['objective-missed'] : EXIT.ok;
}
