// Looks at the cluster, its records and all that is left. It changes nothing.
import { unknown } from '../../../cluster/fact.ts';
import { isOfMember } from '../../../cluster/may-undo.ts';
import { observeCluster } from '../../../cluster/observe.ts';
import { groupClusters, type ServingCluster } from '../../../cluster/situation/members.ts';
import { findBlindSpot } from '../../../cluster/view.ts';
import { type InspectorError, UsageError } from '../../../errors.ts';
import { withConnection } from '../../../live/with-connection.ts';
import { type ChangeRecord, REWIND } from '../../../model/change-record.ts';
import type { ConnectionFlags } from '../../../model/command.ts';
import { finding } from '../../../model/finding.ts';
import { readLeftCuts, warnOfDrillCopy } from '../../../operations/change/left-cuts.ts';
import { findOtherChanges } from '../../../operations/change/notices.ts';
import { readRecords, type Records } from '../../../operations/change/records.ts';
import { isPartOf } from '../../../operations/change/removals.ts';
import { answersWithoutCase } from '../../../operations/install/read-disk.ts';
import { hostProbes, type SeenHost } from '../../../operations/observe/probes.ts';
import { machineOf } from '../../../sites/containers/container-host.ts';
import { unfinishedJournal } from '../../../sites/data/change.ts';
import { listLeftovers } from '../../../sites/data/leftovers.ts';
import { listData, type Listing } from '../../../sites/data/listing.ts';
import type { Host } from '../../../sites/host.ts';
import { findServer, loadCut } from '../../../sites/platforms.ts';
import { placesBeside } from '../../../sites/record-places.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer, ServerHints } from '../../../sites/servers/find-server.ts';
import { orElse } from '../../../system/or-else.ts';
import { settleAll } from '../../../system/parallel.ts';
import { RunJournal } from '../run/journal.ts';
import { incidentReport } from '../run/report.ts';
import { readRecordedRun } from '../run/shared-case.ts';
import type { History, KnownRun } from './judge.ts';
import type { Found } from './leftover.ts';
import { sortLeftovers } from './on-hosts.ts';
import { findOnThisMachine, listCases, type LocalPlaces } from './on-this-machine.ts';
import { findIllness, needsItsData, refuseIllness, refuseOpenChange } from './readiness.ts';

export interface SurveyOptions extends LocalPlaces {
  readonly hosts: readonly Host[];
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  /** The flags for the commands that it suggests. */
  readonly connection: ConnectionFlags;
}

export interface Survey {
  readonly hosts: readonly SeenHost[];
  readonly product: HostServer['product'];
  readonly cluster: ServingCluster | null;
  readonly records: Records;
  readonly history: History;
  readonly found: readonly Found[];
  /** Why nothing may be removed now. */
  readonly refusal: InspectorError | null;
}

/**
 * @param servers Those of an earlier survey. They are given by a caller that holds the lock.
 * @throws {InspectorError} If no host can be used.
 */
export async function surveyLeftovers(options: SurveyOptions, servers?: readonly HostServer[]): Promise<Survey> {
  const { access, hints } = options;
  const named = servers ?? options.hosts.map((host) => findServer(host, hints));
  const view = await observeCluster<HostServer>(named, hostProbes(access), { depth: 'repair' });
  const { hosts } = view;
  const product = hosts[0]?.server.product;
  if (product === undefined) throw view.failures[0] ?? new UsageError('no host is named', 'Name them with --host');
  const cluster = groupClusters(hosts)[0] ?? null;
  const [records, listings] = await Promise.all([
    placesBeside(hosts.map(({ server }) => server)).then(readRecords),
    settleAll(hosts.map(({ server }) => listData(server.data))),
  ]);
  const seen = { hosts, product, cluster, records };
  const findRefusal = async (): Promise<InspectorError | null> => {
    const open = await findOpenChange(seen, listings, options, servers !== undefined);
    const blindSpot = open ?? findBlindSpot(view);
    if (blindSpot !== undefined) return blindSpot;
    const names = cluster?.hosts.map(({ name }) => name) ?? [];
    const states =
      names.length === 0
        ? unknown('none serves')
        : await answersWithoutCase(hosts, product, access).states({ hosts: names });
    const illness = findIllness(hosts, states, records.found.member) ?? view.failures[0]?.message;
    return illness === undefined ? null : refuseIllness(illness);
  };
  const [refusal, found] = await Promise.all([findRefusal(), findAll(seen, listings, options)]);
  return { ...seen, refusal, found, history: readHistory(records, listings, options) };
}

type Seen = Pick<Survey, 'hosts' | 'product' | 'cluster' | 'records'>;

async function findOpenChange(
  { hosts, cluster, records }: Seen,
  listings: readonly Listing[],
  { access, connection }: SurveyOptions,
  hasLock: boolean,
): Promise<InspectorError | undefined> {
  const sight = { list: cluster?.list ?? null, connection, cluster: null };
  if (!hasLock) {
    const serving = hosts.filter((host) => cluster?.hosts.includes(host)).map(({ server }) => server);
    const { isRunning, findings } = await (serving.length === 0
      ? findOtherChanges(records, sight)
      : withConnection(access.open(serving), (live) => findOtherChanges(records, { ...sight, cluster: live })));
    if (isRunning && findings[0] !== undefined) return refuseOpenChange(findings[0], true);
  }
  // A key whose holder is dead shows no open change, because a killed `recover clean` leaves one too.
  const list = Object.values(records.found).some(needsItsData) ? null : sight.list;
  const { findings } = await findOtherChanges(records, { ...sight, list, hasLock: true });
  const servers = hosts.map(({ server }) => server);
  const cuts = await readLeftCuts(await loadCut(servers), servers);
  const swaps = listings.flatMap((listing) => {
    const message = `${unfinishedJournal(listing)?.name} on ${listing.data.host.name} was interrupted`;
    const fix = 'Finish it by running its command again, or undo it';
    return unfinishedJournal(listing) === undefined ? [] : finding('change-unfinished', 'warn', message, { fix });
  });
  const drill = finding('drill-copy', 'warn', 'a restore drill has not been cleaned up', { fix: 'Run it again' });
  const drills = cuts.length === 0 ? [] : [...(await warnOfDrillCopy(servers)), drill];
  const [first] = [...findings, ...drills, ...swaps];
  return first && refuseOpenChange(first, false);
}

const idsOf = (record: ChangeRecord | undefined): string[] => (record ? [record.id, ...record.replaces] : []);
const changeIdOf = ({ name }: { readonly name: string }): string => name.replace(/^[a-z]+-/, '');

async function findAll(seen: Seen, listings: readonly Listing[], options: SurveyOptions): Promise<Found[]> {
  const { hosts, product, cluster, records } = seen;
  const journals = listings.flatMap((listing) => listing.journals);
  const changes = [...idsOf(records.found.recovery), ...journals.map(changeIdOf)];
  const upgrades = idsOf(records.found.upgrade);
  const own = {
    product: product.name,
    changes,
    upgrades,
    records: records.places.flatMap((place) => place.locate?.('') ?? []),
  };
  const onHosts = await settleAll(
    hosts.map(async ({ name, server: { host, data } }, at) => {
      const machine = machineOf(host);
      const entries = await Promise.all([
        listLeftovers(host, data.dataDir),
        machine ? listLeftovers(machine, null) : [],
      ]);
      const liveDirectories = listings[at]?.directories.map(({ real }) => real) ?? [];
      return sortLeftovers(name, entries.flat(), { ...own, liveDirectories });
    }),
  );
  const shared = records.places.flatMap(({ name, isShared }): Found[] =>
    isShared && records.generation > 0
      ? [{ host: 'Kubernetes', kind: 'record', path: name, bytes: 0, ageMs: 0, changes: [] }]
      : [],
  );
  const here = await findOnThisMachine(options, {
    clusterId: cluster?.list.clusterId ?? null,
    members: [
      ...(cluster?.list.members.map(({ id }) => id) ?? []),
      ...Object.values(records.found).flatMap(({ members, leaving }) => [
        ...members,
        ...leaving.flatMap(([id]) => id ?? []),
      ]),
    ],
    upgrades,
    hasRun: (runId) => changes.some((id) => isPartOf(id, runId)),
    changeOfPlan: (planId) =>
      journals.filter(({ plan, state }) => plan === planId && state === 'done').map(changeIdOf)[0],
  });
  return [...onHosts.flat(), ...shared, ...here];
}

/** The record beside the servers has only the last run. The cases on this machine may have earlier ones. */
function readHistory(records: Records, listings: readonly Listing[], places: LocalPlaces): History {
  const { run } = readRecordedRun(records);
  const isRebuiltSince = (id: string): boolean =>
    listings.some(({ journals }) => {
      const [ownAt = ''] = journals.flatMap((each) => (isPartOf(changeIdOf(each), id) ? each.at : [])).toSorted();
      const others = journals.filter((each) => !isPartOf(changeIdOf(each), id) && !isOfMember(changeIdOf(each)));
      return others.some(({ at, leavesNoFiles }) => at > ownAt && ownAt !== '' && leavesNoFiles !== true);
    });
  const last: KnownRun[] = (run === undefined ? [] : [run]).map(({ id, loss, args, isOpen, lines }) => ({
    id,
    // A run that others have overtaken has not seen all hosts to the end.
    loss: loss === null || (isOpen && loss.verdict === 'none') ? 'possible' : loss.verdict,
    isRewind: args[0] === REWIND,
    keptTo: lines.findLast((line) => line.event === 'rebuild')?.rebuild.former.lastIndex,
    stands: !isOpen && !lines.some(({ event }) => event === 'undoing') && !isRebuiltSince(id),
  }));
  const inCases = listCases(places).flatMap((directory) => orElse(() => readRunOfCase(directory), []));
  return {
    runs: [...last, ...inCases.filter(({ id }) => id !== run?.id)],
    drills: idsOf(records.found.drill),
    hasJournal: ({ host, path }) =>
      listings.some(
        ({ data, journals }) => data.host.name === host && journals.some(({ name }) => path.endsWith(`/${name}/data`)),
      ),
  };
}

/** A case that does not show the end of its run may lack a loss that a colleague has stated since. */
function readRunOfCase(directory: string): KnownRun[] {
  const journal = new RunJournal(directory);
  const [first] = journal.all('confirmed');
  if (first === undefined || journal.isUnfinished) return [];
  const { loss, rewind } = incidentReport(journal, 'done', null);
  const keptTo = journal.all('rebuild').at(-1)?.rebuild.former.lastIndex;
  return [{ id: first.runId, loss: loss.verdict, isRewind: rewind !== undefined, stands: false, keptTo }];
}
