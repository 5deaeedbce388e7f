// Gathers the facts about each profile for `status`. They are filled in as they arrive, so that a late cluster still has a row.
import { InspectorError, UnreachableError } from '../../engine/errors.ts';
import { resultOrError } from '../../engine/live/failures.ts';
import { parseDuration, showDuration } from '../../engine/model/measure-words.ts';
import { findChangesAndDrills } from '../../engine/operations/change/connected-cluster.ts';
import { sleep } from '../../engine/system/wait.ts';
import type { BackupFacts, StatusFacts } from '../../engine/workflows/doctor/cluster-status.ts';
import { NoListError } from '../../engine/workflows/doctor/cluster/examine.ts';
import type { NamedProfile } from '../../engine/workflows/profiles/profile.ts';
import { chooseNext, lookAtCluster, TO_EXAMINE } from '../cluster/doctor-look.ts';
import { type LiveFlagValues, type OpenedCluster, withCluster } from '../cluster/live-command.ts';
import { namesHosts } from '../cluster/live-flags.ts';
import type { ExaminedCluster } from '../data/protection.ts';
import { separatePasswords } from '../sudo/source.ts';
import { awaitRoom } from './pace.ts';

/** Requests get this part of the time, so that a silent member leaves enough of it for the others and the hosts. */
const REQUEST_SHARE = 1 / 3;
/** After this part of the time, a backup is judged without its cluster. */
const CLUSTER_SHARE = 2 / 3;

const LIMIT_MS = 60_000;
const LONGEST_TURN_MS = 5000;

interface Gathering {
  readonly facts: StatusFacts;
  /** It never rejects with an `InspectorError`. */
  readonly done: Promise<unknown>;
}

/** @param timeoutMs For all together. Without it, each has its own limit. */
export async function gatherAll(profiles: readonly NamedProfile[], timeoutMs: number | undefined) {
  const waiting = new AbortController();
  const deadline = timeoutMs === undefined ? null : sleep(timeoutMs, waiting.signal);
  const withPassword = separatePasswords();
  const onHosts = profiles.filter(({ profile }) => namesHosts(profile));
  const turnMs = Math.min(LONGEST_TURN_MS, (timeoutMs ?? Infinity) / (2 * onHosts.length));
  const all = new Map<NamedProfile, Gathering>();
  let running = 0;
  for (const each of [...profiles.filter((other) => !onHosts.includes(other)), ...onHosts]) {
    if (onHosts.includes(each)) await awaitRoom(() => running, turnMs);
    const gathering = withPassword(each, () => gatherStatus(each, timeoutMs ?? LIMIT_MS, waiting.signal));
    all.set(each, gathering);
    running += 1;
    void Promise.allSettled([gathering.done]).then(() => (running -= 1));
  }
  const late = (deadline ?? sleep(LIMIT_MS, waiting.signal)).then(() => true);
  const done = Promise.all([...all.values()].map((each) => each.done)).then(() => false);
  const isLate = await Promise.race([done, late]).finally(() => waiting.abort());
  return { all: profiles.flatMap((each) => all.get(each)?.facts ?? []), isLate };
}

function gatherStatus({ name, profile, error }: NamedProfile, limitMs: number, signal: AbortSignal): Gathering {
  if (profile === null)
    return { facts: { profile: name, product: null, failure: error, backup: null }, done: Promise.resolve() };
  const late = new UnreachableError(`no answer within ${showDuration(limitMs)}`, 'Give a longer --timeout');
  const { repo, rpo, 'cluster-kind': product = null } = profile;
  const facts: StatusFacts = { profile: name, product, failure: late, backup: repo === undefined ? null : late };
  let tell: (cluster?: ExaminedCluster | Promise<ExaminedCluster>) => void = () => {};
  const told = new Promise<ExaminedCluster | undefined>((resolve) => (tell = resolve));
  const cluster = Promise.race([told, sleep(limitMs * CLUSTER_SHARE, signal).then(() => undefined)]);

  const examine = async (opened: OpenedCluster): Promise<void> => {
    const { kind } = opened.cluster;
    const changes: ReturnType<typeof findChangesAndDrills>[] = [];
    const [, investigation] = await lookAtCluster(opened, {
      timeoutMs: Math.min(5000, limitMs * REQUEST_SHARE),
      onSeen(seen) {
        facts.seen = seen;
        const list = seen instanceof NoListError ? null : seen.list;
        // Without an answer, the product is only a guess.
        if (list !== null || opened.hosts !== null) facts.product = list?.fork ?? kind;
        tell(list === null || repo === undefined ? undefined : sight({ kind, list }, opened));
        changes.push(findChangesAndDrills(opened, list));
        void Promise.allSettled(changes);
      },
    });
    const [others] = await Promise.all(changes);
    if (others !== undefined)
      Object.assign(facts, { changes: others, next: chooseNext(investigation.next, others, investigation.waysOn) });
    facts.investigation = investigation;
  };
  const looking = resultOrError(withCluster({ profile: name } as LiveFlagValues, examine, TO_EXAMINE)).then((end) => {
    if (end instanceof InspectorError) facts.failure = end;
    tell();
  });
  const reading = repo && resultOrError(readBackup(repo, rpo, cluster)).then((backup) => (facts.backup = backup));
  return { facts, done: Promise.all([looking, reading]) };
}

async function sight(cluster: ExaminedCluster, { reached }: OpenedCluster): Promise<ExaminedCluster> {
  const { askAboutOmission } = await import('../../engine/workflows/repository/omission.ts');
  return { ...cluster, sighting: await askAboutOmission({ kind: cluster.kind, reached }) };
}

async function readBackup(
  repo: string,
  rpo: string | undefined,
  cluster: Promise<ExaminedCluster | undefined>,
): Promise<BackupFacts> {
  const [{ judgeBackups, openBackups }, { readDrillDuty }] = await Promise.all([
    import('../data/protection.ts'),
    import('../../engine/workflows/repository/attempts/drill-duty.ts'),
  ]);
  const { store, catalog } = await openBackups(repo);
  const [{ protection, present, product }, drill] = await Promise.all([
    cluster.then((examined) =>
      judgeBackups({ store, catalog }, rpo === undefined ? rpo : parseDuration(rpo), examined),
    ),
    catalog.backups.length === 0 ? null : readDrillDuty(store, catalog),
  ]);
  const failed = protection.checks.filter(({ ok }) => ok === false);
  const { lossMs, provenAt } = protection;
  return { product, checks: [...new Set([...present, ...failed])], lossMs, provenAt, drill };
}
