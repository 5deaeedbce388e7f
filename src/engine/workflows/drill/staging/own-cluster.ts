import { InspectorError, RefusedError } from '../../../errors.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { Connection } from '../../../live/connection.ts';
import { resultOrError } from '../../../live/failures.ts';
import type { MemberList } from '../../../live/member-list.ts';
import type { ReportHost } from '../../../model/drill-record.ts';
import type { Intent } from '../../../operations/change/change.ts';
import type { Gate, Pass } from '../../../operations/change/gate.ts';
import type { Service } from '../../../sites/services/service.ts';
import type { MemberStatus } from '../stage/stage.ts';
import type { DrillJournal } from './drill-journal.ts';
import type { DrillPlan, Reach } from './drill-plan.ts';
import { drillKeyStore, removeDrillKeys } from './staging-keys.ts';

const PERMISSION_CHECK_MS = 5000;

/** Gives a drill the services of the operator's members, and shows what has become of them. */
export interface MemberControl {
  readonly reach: Reach;
  readonly journal: DrillJournal;
  readonly gate: Gate;
  service(name: string): Service;
  /** Records the stop in the journal before it makes it. A pod says so if it could only be shut down. */
  stopMember(name: string, pass: Pass, isKill: boolean): Promise<void | 'shut-down'>;
  /** Resolves once the server serves, as far as that can be seen. */
  startMember(name: string): Promise<void>;
  /** The command line that the service runs, if it is one of the operator's hooks. */
  commandLine?(name: string, verb: 'stop' | 'start'): string;
  beforeStop?(name: string): Promise<void>;
  live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T>;
  statuses(): Promise<MemberStatus[]>;
  /**
   * Makes sure that the members that answer again were restarted, and are back in the cluster.
   * @param onUnobserved Is given each member whose process cannot be observed.
   */
  settle(onUnobserved: (name: string) => void): Promise<void>;
  /**
   * Brings back the members that are still down, if there are any. Returns where newer data was set aside.
   * @throws {InspectorError} If one stays down. It then stays in the journal too.
   */
  putBack(): Promise<string[]>;
}

/** The operator's own cluster, ready for a drill. On hosts, the members go by the names of their hosts. */
export interface OwnCluster {
  readonly control: MemberControl;
  readonly plan: DrillPlan;
  /** Identifies this run in the cluster. */
  readonly runId: string;
  /** The members when the drill was planned. */
  readonly list: MemberList;
  /** The same members, as the report lists them. */
  readonly rows: readonly ReportHost[];
  readonly endpoints: readonly string[];
  /** The endpoints with their credentials, as they are now. A recovery can change both. */
  readonly connect: () => Promise<Connection>;
  /** Connections that each try another member first, so that clients continue while one is down. */
  readonly routes: readonly LiveCluster[];
  /** The command that repeats this run. */
  readonly command: string;
  /** The `recover run` command for the cluster's hosts, or null if they are not known. */
  readonly recoverCommand: string | null;
}

/** What the record of a drill says about it. */
export function describeDrill(runId: string, scenario: string, { members }: MemberList, journal: DrillJournal): Intent {
  const ids = members.map(({ id }) => id);
  return {
    id: runId,
    intent: `the drill ${scenario}`,
    members: ids,
    voters: ids.length,
    journal: () => journal.shared,
  };
}

/**
 * Checks that the drill can write its keys, and then calls `work`.
 * @param openRoutes Opens the connections of the clients. They are closed afterwards.
 */
export async function withOwnCluster<T>(
  own: Omit<OwnCluster, 'routes'>,
  openRoutes: () => AsyncIterable<LiveCluster>,
  work: (own: OwnCluster) => Promise<T>,
): Promise<T> {
  const { control, runId } = own;
  const { product, clusterId, prefix } = own.plan;
  const routes: LiveCluster[] = [];
  try {
    await control.live(async (cluster) => {
      if (prefix !== null) await tryKey(cluster, prefix);
      control.journal.noteKeys({ kind: product, clusterId, runId, prefix: prefix ?? '', upTo: 0 });
    });
    for await (const route of openRoutes()) routes.push(route);
    return await work({ ...own, routes });
  } finally {
    await Promise.all(routes.map((route) => route.close()));
    // The drill normally removes its keys itself. This covers a drill that never began.
    if (control.journal.changes() === null) await releaseOwnCluster(control);
  }
}

/**
 * Removes the drill's keys. Returns the reason if that fails.
 * @param count The exact number of keys, if it is known.
 */
export async function releaseOwnCluster(control: MemberControl, count?: number): Promise<string | null> {
  if (control.journal.keys() === null) return null;
  const remove = () => control.live((cluster) => removeDrillKeys(cluster, control.journal, count));
  const problem = await resultOrError(control.gate.confirmLock().then(remove));
  return problem instanceof InspectorError ? problem.message : problem;
}

async function tryKey(cluster: LiveCluster, prefix: string): Promise<void> {
  const kv = drillKeyStore(cluster);
  const key = `${prefix}0`;
  await kv.put(Buffer.from(key), Buffer.from('drill'), { timeoutMs: PERMISSION_CHECK_MS });
  await kv.delete(Buffer.from(key), { timeoutMs: PERMISSION_CHECK_MS }).catch((error: unknown) => {
    if (!(error instanceof InspectorError)) throw error;
    throw new RefusedError('not-authorized', `${key} was written and cannot be deleted: ${error.message}`, '');
  });
}
