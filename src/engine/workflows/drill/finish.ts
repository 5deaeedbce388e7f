import { withOperatorChecks } from '../../operations/rehearse/operator-checks.ts';
import { productNamed } from '../../products/index.ts';
import type { MemberState } from '../../live/servers/driver.ts';
import { parseHistory } from '../histories/history.ts';
import { checkBySearch } from '../histories/search-check.ts';
import type { ClusterStage } from './stage/stage.ts';
import type { Write } from './traffic.ts';
import { numbersWrites } from './engines.ts';
import { IN_DOUBT_CHECK } from '../../model/drill-names.ts';

const AFTERWARDS_MS = 500;
const LAG_ATTEMPTS = 10;
const READ_MS = 60_000;
const OWN_CHECK_MS = 60_000;
const EQUAL_MS = 60_000;
const SHARED_EQUAL_MS = 10_000;

/** The results of the final checks. */
export interface Finish {
  /** Null if the drill's clients wrote nothing. */
  readonly audit: Audit | null;
  readonly replicaLag: number | null;
}

/** Ends the traffic, waits until the members agree, reads every write back, and runs the operator's own checks. */
export async function finish(stage: ClusterStage, beyondReach: ReadonlySet<string>): Promise<Finish> {
  const { recorder, traffic } = stage;
  // Writes that follow the last change are checked as well.
  await stage.pause(AFTERWARDS_MS);
  const replicaLag = traffic.isRunning ? await measureReplicaLag(stage) : null;
  await traffic.stop();
  await checkEqual(stage);
  const state = await stage.readAll(READ_MS);
  const result = state === null ? null : audit(traffic.writes, state);
  if (result === null) {
    const detail = `not run: a drill writes nothing to ${stage.software}`;
    recorder.check('every acknowledged write is read back', null, detail);
  } else {
    checkAudit(stage, result, beyondReach);
    checkLinearizable(stage, beyondReach);
  }
  if (stage.file.checks.length > 0) await runOwnChecks(stage);
  return { audit: result, replicaLag };
}

async function runOwnChecks(stage: ClusterStage): Promise<void> {
  const { recorder } = stage;
  await withOperatorChecks({ product: productNamed(stage.kind), ...(await stage.checkTarget()) }, async (runCheck) => {
    for (const command of stage.file.checks) {
      const { ok, detail } = await recorder.step(
        command,
        () => runCheck(command, { timeoutMs: OWN_CHECK_MS }),
        (check) => (check.ok === true ? 0 : 3),
      );
      recorder.check(`own check: ${command}`, ok, detail);
    }
  });
}

/** How many entries the slowest member is behind under load. Null if a member does not report it. */
async function measureReplicaLag(stage: ClusterStage): Promise<number | null> {
  for (let attempt = 1; ; attempt++) {
    const members = (await stage.statuses()).filter(({ id }) => stage.members.includes(id));
    const committed = Math.max(...members.map(({ commitIndex }) => commitIndex ?? 0));
    const lags = members.flatMap(({ appliedIndex }) => (appliedIndex === null ? [] : [committed - appliedIndex]));
    if (lags.length === members.length) return Math.max(...lags);
    // One answer can be missed, or come from a member that has only just started.
    if (lags.length === 0 || attempt === LAG_ATTEMPTS) return null;
    await stage.pause(AFTERWARDS_MS);
  }
}

async function checkEqual(stage: ClusterStage): Promise<void> {
  const wanted = stage.members.length;
  const name = `all ${wanted} members hold the same state`;
  let seen: MemberState[] | null = [];
  let wasComparable = !stage.isShared;
  const looksEqual = async (): Promise<boolean> => {
    seen = await stage.states();
    if (seen === null) return true;
    const isComparable = seen.length === wanted && new Set(seen.map(({ at }) => at)).size === 1;
    wasComparable ||= isComparable;
    return isComparable && new Set(seen.map(({ hash }) => hash)).size === 1;
  };
  const isEqual = await stage.becomesTrue('equal members', looksEqual, stage.isShared ? SHARED_EQUAL_MS : EQUAL_MS);
  if (seen === null) return stage.recorder.check(name, null, `not run: ${stage.software} reports no hash of its state`);
  const detail = `state hash ${[...new Set(seen.map(({ hash, at }) => `${hash} ${at}`))].join(', ') || '-'}`;
  if (!wasComparable) {
    const why =
      seen.length < wanted ? `only ${seen.length} of ${wanted} reported their state` : 'other clients also write';
    return stage.recorder.check(name, null, `not compared, ${why}: ${detail}`);
  }
  stage.recorder.check(name, isEqual, isEqual ? detail : `${seen.length} answered: ${detail}`);
}

function checkAudit(
  stage: Pick<ClusterStage, 'recorder' | 'traffic' | 'kind' | 'software'>,
  found: Audit,
  beyondReach: ReadonlySet<string>,
): void {
  const { recorder, traffic } = stage;
  const missed = found.lost.filter((write) => !beyondReach.has(`${write.key} ${write.mark}`));
  const beyond = found.lost.length - missed.length;
  const { there, absent } = found.doubtful;
  const shown = ({ mark, key, revision }: Write): string =>
    `write ${mark} of ${key}${revision === 0 ? '' : `, entry ${revision}`}`;
  const some = (writes: readonly Write[]): string => writes.slice(0, 3).map(shown).join('; ');
  recorder.check(
    'every acknowledged write is read back',
    missed.length === 0,
    [
      `${found.acknowledged - found.lost.length} of ${found.acknowledged}`,
      ...(beyond === 0 ? [] : [`${beyond} were not on any disk that could be read`]),
      ...(missed.length === 0 ? [] : [`lost: ${some(missed)}`]),
    ].join('; '),
  );
  const checkByNumbers = (name: string, wrong: string, otherwise: string): void =>
    numbersWrites(stage.kind)
      ? recorder.check(name, wrong === '', wrong || otherwise)
      : recorder.check(name, null, `not run: ${stage.software} does not tell its clients the index of a write`);
  checkByNumbers('no write took effect twice', some(found.duplicated), `${traffic.writes.length} writes counted`);
  recorder.check('no write reported as failed took effect', found.revived.length === 0, some(found.revived) || 'none');
  recorder.check(
    IN_DOUBT_CHECK,
    found.strangers === 0,
    `${there + absent} in doubt: ${there} took effect, ${absent} did not` +
      (found.strangers === 0 ? '' : `; ${found.strangers} marks of unknown origin`),
  );
  checkByNumbers(
    'the order of the log is the order clients saw',
    found.disordered[0] ?? '',
    `${found.acknowledged} writes compared by their entries`,
  );
  recorder.check(
    'no read was stale',
    traffic.reads === 0 ? null : traffic.staleReads.length === 0,
    traffic.reads === 0
      ? 'not run: clients of this drill only write'
      : (traffic.staleReads[0] ?? `${traffic.reads} linearizable reads saw all that was acknowledged before them`),
  );
}

/**
 * Runs the black-box checker, which does not see the log, and searches for an order that explains every answer. An
 * operation with an unknown outcome may take effect at any later time, or never. If the disaster itself destroyed
 * writes, no such order exists, but the recovery is not at fault.
 */
function checkLinearizable({ recorder, options }: ClusterStage, { size: lost }: ReadonlySet<string>): void {
  const name = 'the history is linearizable';
  if (lost > 0)
    return recorder.check(name, null, `not run: ${lost} acknowledged writes were not on any disk that could be read`);
  const history = parseHistory(options.history.text());
  const complaints = checkBySearch(history);
  const wrong = complaints.find(({ verdict }) => verdict === 'no');
  const ok = wrong !== undefined ? false : complaints.length > 0 ? null : true;
  recorder.check(name, ok, (wrong ?? complaints[0])?.message ?? `${history.lines.length} lines, searched key by key`);
}

/** What happened to the writes of a run, according to the final state. */
export interface Audit {
  readonly acknowledged: number;
  /** Acknowledged, but not found. */
  readonly lost: readonly Write[];
  /** Found more than once. */
  readonly duplicated: readonly Write[];
  /** Reported as failed, but found. */
  readonly revived: readonly Write[];
  /** How many of the writes with an unknown outcome took effect, and how many did not. */
  readonly doubtful: { readonly there: number; readonly absent: number };
  /** The number of marks that no client wrote. */
  readonly strangers: number;
  /** Describes each write that began after another had ended, but has a lower index. */
  readonly disordered: readonly string[];
}

/**
 * Compares the answers that clients got with what the cluster holds.
 * @param state Marks by key, in the order they were appended.
 */
export function audit(writes: readonly Write[], state: ReadonlyMap<string, readonly string[]>): Audit {
  const counts = new Map<string, number>();
  for (const [key, marks] of state)
    for (const mark of marks) counts.set(`${key} ${mark}`, (counts.get(`${key} ${mark}`) ?? 0) + 1);
  const countInState = (write: Write): number => counts.get(`${write.key} ${write.mark}`) ?? 0;
  const withOutcome = (outcome: Write['outcome']): Write[] => writes.filter((write) => write.outcome === outcome);
  const ok = withOutcome('ok');
  const doubtful = [...withOutcome('info'), ...withOutcome('open')];
  const known = new Set(writes.map((write) => `${write.key} ${write.mark}`));
  const lost = ok.filter((write) => countInState(write) === 0);
  return {
    acknowledged: ok.length,
    lost,
    duplicated: writes.filter((write) => countInState(write) > 1),
    revived: withOutcome('fail').filter((write) => countInState(write) > 0),
    doubtful: {
      there: doubtful.filter((write) => countInState(write) > 0).length,
      absent: doubtful.filter((write) => countInState(write) === 0).length,
    },
    strangers: [...counts.keys()].filter((mark) => !known.has(mark)).length,
    disordered: findOrderViolations(ok.filter((write) => countInState(write) > 0)),
  };
}

/** A write that ended before another began must have the lower index. One pass over both orders checks this. */
function findOrderViolations(ok: readonly Write[]): string[] {
  const byEnd = [...ok].sort((a, b) => a.endedAt - b.endedAt);
  const byStart = [...ok].sort((a, b) => a.invokedAt - b.invokedAt);
  const wrong: string[] = [];
  let at = 0;
  let highest: Write | null = null;
  for (const write of byStart) {
    for (let earlier = byEnd[at]; earlier !== undefined && earlier.endedAt < write.invokedAt; earlier = byEnd[at]) {
      if (highest === null || earlier.revision > highest.revision) highest = earlier;
      at += 1;
    }
    if (highest !== null && highest.revision >= write.revision)
      wrong.push(
        `write ${write.mark} is entry ${write.revision}, though ${highest.mark} at ${highest.revision} ended before it`,
      );
  }
  return wrong;
}
