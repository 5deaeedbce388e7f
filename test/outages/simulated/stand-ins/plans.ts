// Stand-ins for the plan of a recovery, and for the new data that is built from it.
import * as inquire from '../../../../src/engine/cluster/inquire.ts';
import { decideCourse, type Decided } from '../../../../src/engine/cluster/situation/decide.ts';
import { DriftError } from '../../../../src/engine/errors.ts';
import { isTransient, unlessFailed } from '../../../../src/engine/live/failures.ts';
import { CLEAR_FORECAST } from '../../../../src/engine/model/forecast.ts';
import type { RecoveryPlan } from '../../../../src/engine/model/plan.ts';
import { chooseRevision } from '../../../../src/engine/model/revision.ts';
import type * as onHost from '../../../../src/engine/operations/install/on-host.ts';
import type * as verifying from '../../../../src/engine/operations/rehearse/verify-in-case.ts';
import { finishChange } from '../../../../src/engine/sites/data.ts';
import { retry } from '../../../../src/engine/system/wait.ts';
import type * as ranking from '../../../../src/engine/workflows/recover/run/ranking.ts';
import { stage } from '../current.ts';
import {
  append,
  applyAll,
  compact,
  copyDisk,
  type Disk,
  lastOf,
  type Machine,
  raiseRevision,
  revisionOf,
  withoutAlias,
  type World,
} from '../world.ts';
import { listData, swapDisk } from './disks.ts';
import { machineOf } from './hosts.ts';
import { randomUUID } from './laptop.ts';

/** Only listens in, so that the checks and the operator know what the shipped code has decided. */
export const decideWith: typeof inquire.decideWith = async (decide, facts, answering) => {
  const result = await inquire.decideWith(decide, facts, answering);
  if ((decide as unknown) === decideCourse) stage().command.decided = withoutAliases(result as Decided);
  return result;
};

/** The checks know each host by one name. */
function withoutAliases({ decision, ...rest }: Decided): Decided {
  const plain = <Row extends { host: string }>(row: Row): Row => ({ ...row, host: withoutAlias(row.host) });
  return { ...rest, decision: { ...decision, hosts: decision.hosts.map(plain), atRisk: decision.atRisk.map(plain) } };
}

interface Parameters {
  readonly renewsLog: boolean;
  readonly bump?: { readonly revision: number };
}

function recover(world: World, { disk: old, address }: Machine, { renewsLog, bump }: Parameters): Disk {
  const disk: Disk = { ...copyDisk(old!), lineage: `${old!.lineage}/${address}@${lastOf(old!).index}` };
  if (disk.damage === 'database') Object.assign(disk, { keys: [], applied: 0 });
  disk.damage = null;
  applyAll(disk);
  disk.term += 1;
  append(disk, { members: [{ id: disk.memberId, address }] });
  if (renewsLog) disk.clusterId = `${disk.term}-${disk.memberId}-cluster`;
  if (bump !== undefined) raiseRevision(disk, bump.revision);
  if (!renewsLog && bump === undefined && !disk.wasCut && world.isEtcd) return disk;
  compact(disk);
  disk.isRestored = true;
  return disk;
}

/** The plan has the fields that the steps of a run read. */
export const planRecovery: typeof ranking.planRecovery = async (
  { disks, outcome, renewsLog = false },
  _options,
  more,
) => {
  const { world } = stage();
  const { host, evidence } = disks.find((disk) => disk.host.name === outcome.report.source)!;
  const { store, clusterId, confState, lastEntry } = evidence.report;
  const result = recover(world, machineOf(host), { renewsLog });
  const facts = { own: revisionOf(result), known: more?.knownRevisions ?? [], nowMs: Date.now(), by: null };
  const isRaised = world.isEtcd && outcome.report.loss.verdict !== 'none';
  const members = confState?.members ?? [];
  return {
    planId: randomUUID(),
    source: host.name,
    store,
    product: world.product,
    keepTo: lastEntry.index,
    cluster: { clusterId, members },
    fences: members.filter(({ id }) => id !== result.memberId),
    outcome: { memberId: result.memberId, clusterId: clusterId && result.clusterId, lastEntry: lastOf(result) },
    parameters: { renewsLog, ...(isRaised && { bump: { revision: chooseRevision(facts) } }) },
  } as unknown as RecoveryPlan;
};

export const keepsVoters = (): boolean => false;
export const planText = (plan: RecoveryPlan): string => JSON.stringify(plan);
export const parsePlan = async (text: string): Promise<RecoveryPlan> => JSON.parse(text);

export const applyOnHost: typeof onHost.applyOnHost = async (plan, data, { changeId, beforeSwap }) => {
  const listing = await listData(data);
  const build = (machine: Machine): Disk => {
    if (machine.disk === null || lastOf(machine.disk).index !== plan.keepTo)
      throw new DriftError('drift', `the data on ${machine.name} has changed since the plan was made`, 'Plan again');
    stage().referee.noteRebuild(machine);
    return recover(stage().world, machine, plan.parameters as unknown as Parameters);
  };
  if ((await finishChange(listing, changeId)) === null) {
    await beforeSwap?.();
    await swapDisk(listing, { journal: `change-${changeId}`, plan: plan.planId }, build);
  }
  return { keptIn: data.dataDir, steps: [] };
};

export const verifyInCase: typeof verifying.verifyInCase = async (_case, _plan, cluster, options) => {
  const probing = retry(() => cluster.probe(options), { timeoutMs: options.timeoutMs, retryOn: isTransient });
  const ok = (await unlessFailed(probing)) !== null;
  return { checks: [{ name: 'leader', ok, detail: ok ? 'it leads' : 'no leader' }] } as never;
};

// There are no files to salvage or to rehearse on, and nobody reads the evidence or the page of the report.
export const searchSalvage = async () => ({ best: null, hopeless: [] });
export const forecastRebuild = async () => CLEAR_FORECAST;
export const rehearseRecovery = async () => ({});
export const servesOnCopy = async () => false;
export const keepEvidence = (): void => {};
export const writeRunReport = async (): Promise<string> => '';
