// Keeps the old voters away from a rebuilt cluster, and keeps that block the same on all members.
import { presentAddress } from '../../../cluster/situation/addresses.ts';
import { labelOf } from '../../../cluster/situation/silent-majority.ts';
import { RefusedError } from '../../../errors.ts';
import { isLoopback, isWildcard } from '../../../live/client-listener.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { type BlockedVoter, mergeVoters, showVoter } from '../../../model/block.ts';
import type { Forecast } from '../../../model/forecast.ts';
import { showList } from '../../../model/measure-words.ts';
import { quorumOf } from '../../../model/raft.ts';
import type { OldVoter } from '../../../model/run-report.ts';
import {
  forecastBlock,
  hostPart,
  type Joiner,
  liftBlocksOn,
  listIps,
  listUneven,
  setBlock,
  surveyBlocks,
} from '../../../operations/rejoin/blocks.ts';
import { readNetwork } from '../../../sites/addresses.ts';
import { writeBlock } from '../../../sites/block/host-block.ts';
import { machineOf } from '../../../sites/containers/container-host.ts';
import { settleAll } from '../../../system/parallel.ts';
import { addressOf, joinAddress, splitAddress } from '../../../system/route.ts';
import { type BlockPlan, type Course, hostsWith, names, NO_BLOCKS } from './course.ts';
import type { RunOptions } from './options.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

const REACH_MS = 2000;
const NO_THREATS = { threats: [], unresolved: [] };

const asJoiner = (host: SurveyedHost): Joiner => ({ server: host.server, address: presentAddress(host) });
const portOf = (address: string): number => splitAddress(addressOf(address)).port;

/**
 * Finds whom a rebuild has to block, or the members whose block differs from that of the others. It only reads.
 * @param isCopy Whether the old voters are known to serve the original, beside which the operator wants this cluster.
 */
export async function planBlocks(
  course: Course,
  options: RunOptions,
  isCopy: boolean,
): Promise<{ blocks: BlockPlan; forecast: Partial<Forecast> }> {
  const [source] = hostsWith(course, 'recover', 'restore');
  // The cut of a drill keeps everything away.
  if (options.drill !== undefined || course.conflict !== null) return { blocks: NO_BLOCKS, forecast: {} };
  const members = source === undefined ? hostsWith(course, 'keep', 'start') : [source];
  const joiners = hostsWith(course, 'rejoin', 'join');
  // A source that was emptied has lost the block of an earlier recovery, and the other hosts may still have it.
  const servers = (source === undefined ? members : [source, ...joiners]).map(({ server }) => server);
  const [found, { threats, unresolved }] = await Promise.all([
    unlessFailed(surveyBlocks(servers, members.map(asJoiner))),
    source === undefined ? NO_THREATS : listThreats(course, source, options, isCopy),
  ]);
  const earlier = found?.voters ?? [];
  const voters = mergeVoters([...earlier, ...threats]);
  // An undo takes back what its run has added, and must leave the block of an earlier recovery.
  const added = threats.filter(
    (voter) => !earlier.some(({ ip, isBlocked }) => ip === voter.ip && (isBlocked || !voter.isBlocked)),
  );
  const forecastOn = async (host: SurveyedHost) => {
    const ips = voters.length === 0 ? [] : await listIps(asJoiner(host));
    const others = voters.filter(({ ip }) => !ips.includes(ip));
    return (await forecastBlock(host.server, others, options)) ?? [];
  };
  const obstacles = await settleAll([
    ...[source ?? [], joiners].flat().map(forecastOn),
    refuseBesideEarlier(course, earlier, options),
  ]);
  const uneven = (found === null ? [] : listUneven(found))
    .map(({ host }) => host.name)
    .filter((name) => names(members).includes(name));
  const warnings =
    uneven.length === 0 || source !== undefined
      ? []
      : [`The block of old voters on ${showList(uneven)} is not as the members require. The run puts it right.`];
  const isOverridden = options.overrides?.includes('block-impossible') === true;
  const refusals = [...(isOverridden ? [] : refuseUnresolved(course, unresolved)), ...obstacles.flat()];
  const isCertain = !isOverridden && !refusals.some(({ rule }) => rule === 'block-impossible');
  return { blocks: { added, kept: isCertain ? voters : [], uneven }, forecast: { obstacles: refusals, warnings } };
}

/** A name service may forget a machine while it is off. Without a majority, such a voter disturbs nobody. */
function refuseUnresolved({ oldVoters, ranked }: Course, unresolved: readonly string[]): RefusedError[] {
  const isMajority = oldVoters !== null && oldVoters.voters.length >= quorumOf(oldVoters.formerCount);
  if (unresolved.length === 0 || !isMajority || ranked === null) return [];
  const reason = `nothing would keep ${showList(unresolved)} of the old cluster from overwriting the new one, because the hosts find no address for ${unresolved.length === 1 ? 'that name' : 'those names'}`;
  const hint =
    'Put the old addresses into /etc/hosts there, and run the command again. If those machines are destroyed, add --override block-impossible';
  return [new RefusedError('block-impossible', reason, hint)];
}

/** The voters that an earlier recovery has left behind are in no disk or backup of this cluster. */
async function refuseBesideEarlier(course: Course, earlier: readonly BlockedVoter[], { overrides }: RunOptions) {
  const isNew = course.source !== null && course.ranked !== null && !course.renewsLog;
  if (!isNew || earlier.length === 0 || overrides?.includes('original-serves') === true) return [];
  const named = (await settleAll(course.hosts.map(({ host }) => listIps(asJoiner(host))))).flat();
  const running = await findRunning(
    course,
    earlier.filter(({ ip }) => !named.includes(ip)),
  );
  if (running.length === 0) return [];
  return new RefusedError(
    'original-serves',
    `the cluster that an earlier recovery has left behind may serve again: a server answers on ${showList(running.map(showVoter))}`,
    'It may hold newer writes. Name its hosts too, or stop its servers. To build a cluster beside it, add --override original-serves',
  );
}

/** The voters that were out of reach, and whose peer port takes connections from the source now. */
async function findRunning(course: Course, voters: readonly BlockedVoter[]): Promise<BlockedVoter[]> {
  const [source] = hostsWith(course, 'recover', 'restore');
  if (source === undefined) return [];
  const asked = voters.filter(({ kind }) => kind === 'lost');
  const answers = await Promise.all(
    asked.map(({ ip, port }) => unlessFailed(source.server.host.reach(joinAddress(ip, port), REACH_MS))),
  );
  return asked.filter((_, at) => answers[at] === 'open');
}

/** The old voters that the run does not reach, and the hosts that keep their old data until their turn to join. */
async function listThreats(
  course: Course,
  source: SurveyedHost,
  { blocksOldVoters = true }: RunOptions,
  isCopy: boolean,
): Promise<{ threats: readonly BlockedVoter[]; unresolved: readonly string[] }> {
  const { host, product } = source.server;
  const machine = machineOf(host);
  const rebuild = course.situation === 'restore' ? 'restore' : 'recover';
  const isBlocked = blocksOldVoters && !product.recovery.returningVoters[rebuild].areIgnored;
  const lost = course.oldVoters?.voters ?? [];
  const waiting = isBlocked && machine === host ? hostsWith(course, 'rejoin') : [];
  if (machine === null || lost.length + waiting.length === 0) return NO_THREATS;

  const ownAddress = course.hosts.find((each) => each.host === source)?.move?.to ?? presentAddress(source) ?? '';
  const asked = [...lost.flatMap(({ addresses }) => addresses), ownAddress].flatMap((each) => hostPart(each) ?? []);
  const [{ own, resolved }, ofHosts] = await Promise.all([
    readNetwork(machine, [...new Set(asked)]),
    settleAll(course.hosts.map((each) => listIps(asJoiner(each.host)))),
  ]);
  const resolve = (address: string): string[] => resolved[hostPart(address) ?? ''] ?? [];
  // On a network of containers, the address of an old one goes to the next that starts.
  if (machine !== host) {
    const advertised = resolve(ownAddress).filter((ip) => !isWildcard(ip));
    const ips = advertised.length > 0 ? advertised : (await readNetwork(host, [])).own;
    if (!ips.some((ip) => own.includes(ip))) return NO_THREATS;
  }
  const isElsewhere = (ip: string): boolean => !isLoopback(ip) && !isWildcard(ip) && !own.includes(ip);

  const ofLost = (voter: OldVoter): BlockedVoter[] =>
    voter.addresses.flatMap((address) =>
      resolve(address)
        // The name of an old voter may lead to one of the new hosts by now.
        .filter((ip) => isElsewhere(ip) && !ofHosts.flat().includes(ip))
        .map((ip) => ({
          name: labelOf(voter),
          ip,
          port: portOf(address),
          kind: isCopy ? 'original' : 'lost',
          isBlocked,
        })),
    );
  const ofWaiting = async (each: SurveyedHost): Promise<BlockedVoter[]> => {
    const address = presentAddress(each) ?? '';
    const advertised = await readNetwork(machine, [hostPart(address) ?? []].flat());
    const named = Object.values(advertised.resolved).flat().filter(isElsewhere);
    const ips = named.length > 0 ? named : (await listIps(asJoiner(each))).filter(isElsewhere);
    const port = portOf(address) || (await findPeerPort(each));
    return ips.map((ip) => ({ name: each.name, ip, port, kind: 'waiting', isBlocked }));
  };
  const all = [...lost.flatMap(ofLost), ...(await settleAll(waiting.map(ofWaiting))).flat()];
  const unresolved = lost.flatMap(({ addresses }) => addresses.filter((each) => resolve(each).length === 0));
  return {
    threats: mergeVoters(all.filter(({ port }) => port > 0)),
    unresolved: isBlocked ? unresolved.flatMap((each) => hostPart(each) ?? []) : [],
  };
}

async function findPeerPort({ server }: SurveyedHost): Promise<number> {
  return (await server.product.loadJoinRules()).ways?.listPeerPorts(server.settings)[0] ?? 0;
}

/** Installs the new data behind the block, because a reboot may start the server as soon as it has that data. */
export async function behindBlock(steps: Steps, course: Course, source: SurveyedHost, install: () => Promise<void>) {
  await blockOldVoters(steps, course, source);
  try {
    await install();
  } catch (error) {
    // The last look before the swap has found the old majority, to which the source still belongs.
    const isBack = error instanceof RefusedError && ['others-alive', 'others-unidentified'].includes(error.rule);
    if (isBack) await takeBlockBack(steps, source);
    throw error;
  }
}

/** With its original data, the source needs the old voters for a majority. */
export async function takeBlockBack(steps: Steps, { server }: SurveyedHost): Promise<void> {
  const ips = listPlanned(steps).map(({ ip }) => ip);
  await unlessFailed(liftBlocksOn(server, ips));
}

/** A host that an interrupted run has stopped may be out of reach by now, and only that run knows its address. */
function listPlanned({ journal }: Steps): BlockedVoter[] {
  return journal.all('confirmed').flatMap(({ preview }) => preview.blocks ?? []);
}

/** Blocks the old voters on the source. Hosts that join later get its block. */
export async function blockOldVoters(steps: Steps, course: Course, source: SurveyedHost): Promise<void> {
  const added = listPlanned(steps);
  if (added.length === 0 && (course.blocks?.uneven ?? []).length === 0) return;
  const { server } = source;
  const all = course.hosts.map(({ host }) => host.server);
  await steps.take('block', source, async () => {
    const [{ voters: earlier }, own] = await Promise.all([surveyBlocks(all, []), listIps(asJoiner(source))]);
    const voters = mergeVoters([...earlier, ...added]).filter(({ ip }) => !own.includes(ip));
    const gap = await setBlock(server, voters, steps.options);
    const blocked = showList(voters.filter(({ isBlocked }) => isBlocked).map(showVoter));
    if (blocked === '') return `no rule is set; doctor watches ${showList(voters.map(showVoter)) || 'nothing'}`;
    return gap === null ? `${blocked}, also after a reboot` : `${blocked}, but ${gap}`;
  });
}

/** A member may have been down, or added by hand, when the block of the others changed. */
export async function evenOutBlocks(steps: Steps, course: Course): Promise<void> {
  if ((course.blocks?.uneven ?? []).length === 0) return;
  const members = hostsWith(course, 'keep', 'start');
  const servers = members.map(({ server }) => server);
  const blocks = await surveyBlocks(servers, members.map(asJoiner));
  await settleAll(
    listUneven(blocks).map((server) =>
      steps.take('block', server.host, async () => {
        const gap = await writeBlock(server, blocks.voters);
        const whom = blocks.voters.length === 0 ? 'lifted' : showList(blocks.voters.map(showVoter));
        return gap === null ? whom : `${whom}, but ${gap}`;
      }),
    ),
  );
}

/** Asks the old voters again at the end of a run. Returns a warning if one of them has come back in the meantime. */
export async function describeReturnedVoters(course: Course): Promise<string[]> {
  const back = (await findRunning(course, course.blocks?.added ?? [])).map(showVoter);
  if (back.length === 0) return [];
  return [
    `Old voters have come back during this run: ${showList(back)}. ` +
      'Stop their servers at once, then run this command again with their hosts.',
  ];
}
