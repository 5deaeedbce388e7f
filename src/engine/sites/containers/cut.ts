// Cuts containers off by moving them to an internal network. The engine keeps that across every kind of restart, and
// needs no root for it.
import { randomBytes } from 'node:crypto';
import { UsageError } from '../../errors.ts';
import { CLEAR_FORECAST } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { settleAll } from '../../system/parallel.ts';
import type { Cut, CutForecast, CutProof, CutRequest, CutServers, CutState } from '../cut/cut.ts';
import { HostError } from '../host.ts';
import type { HostServer } from '../servers/find-server.ts';
import { ContainerHost } from './container-host.ts';
import { type CutNote, listNoteVolumes, type NoteVolume, readNote, removeNotes, writeNote } from './cut-note.ts';
import { areAlone, type CutPlan, type CutTarget, planCut } from './cut-plan.ts';
import { probeNetworks, unproven } from './cut-probe.ts';
import { type Engine, reasonOf } from './engine.ts';
import { closeEntranceTo, DRILL_PREFIX, entranceTo } from './entrance.ts';
import { HELPER_LABEL } from './helper.ts';
import { hasProcess } from './inspected.ts';
import {
  type Attachment,
  attachmentsOf,
  createInternalNetwork,
  listNetworks,
  namesOf,
  networksOf,
} from './networks.ts';

interface Place {
  readonly server: HostServer;
  readonly host: ContainerHost;
  readonly engine: Engine;
  /** Those with the notes of this container, the newest first. */
  readonly volumes: readonly NoteVolume[];
}

interface Target extends Place, Pick<CutTarget, 'container'> {
  readonly note: CutNote | null;
}

const MEANS: Record<CutPlan['kind'], string> = {
  move: 'an internal network of the drill, to which the containers are moved',
  stay: 'the internal network that the containers already have',
  none: 'nothing',
};

export const CONTAINER_CUT: Cut = { forecast, impose, probe, read, lift };

async function forecast(servers: CutServers, { allowed }: CutRequest): Promise<CutForecast> {
  const targets = await findTargets(servers);
  const plan = await planCut(targets);
  const refusal = new UsageError(
    'containers are cut off by an internal network, which cannot let the addresses of --allow-address or --allow-server-address through',
    'Leave that flag out. If the servers need such an address, restore onto spare hosts or into a StatefulSet',
  );
  return {
    ...CLEAR_FORECAST,
    obstacles: allowed.length > 0 && plan.kind !== 'none' ? [refusal] : [],
    warnings: plan.kind === 'move' ? warnOfUnseenAddresses(targets) : [],
    means: MEANS[plan.kind],
    open: [],
    gap: plan.kind === 'none' ? plan.gap : null,
  };
}

function warnOfUnseenAddresses(targets: readonly Target[]): string[] {
  const isTyped = (words: readonly string[]): boolean => words.includes('run') || words.includes('create');
  const names = targets
    .filter(({ engine, container }) => engine.name === 'podman' && !isTyped(container.Config.CreateCommand))
    .map(({ container }) => container.Name);
  if (names.length === 0) return [];
  return [
    `Podman does not show whether fixed addresses were chosen for ${showList(names)}. After the drill, it assigns any free ones.`,
  ];
}

async function impose(servers: CutServers, _request: CutRequest, record: string): Promise<void> {
  const targets = await findTargets(servers);
  const plan = await planCut(targets);
  const begun = targets.map((target) => currentNote(target)?.move?.to).find((name) => name !== undefined);
  const network = begun ?? `${DRILL_PREFIX}${randomBytes(4).toString('hex')}`;
  const kind = begun === undefined ? plan.kind : 'move';
  const noted = await Promise.all(
    targets.map(async (target) => {
      const note = { ...(currentNote(target) ?? draftNote(target, kind, network)), record };
      if (record !== currentNote(target)?.record)
        await writeNote(target.engine, target.container.Name, note, target.volumes);
      return { ...target, note };
    }),
  );
  const [first] = targets;
  if (kind !== 'move' || first === undefined) return;
  const { engine, host } = first;
  if (begun === undefined || !(await listNetworks(engine)).includes(network))
    await createInternalNetwork(engine, network);
  // The probe needs it next, and reports a failure of its start.
  entranceTo(engine, network, host.image)
    .open()
    .catch(() => undefined);
  await settleAll(
    noted.map(async (target) => {
      // After the move, a server would wait for its dead connections until the engine kills it.
      if (hasProcess(target.container) && !isWithin(target)) await target.server.service.stop();
      const flags = (target.note.move?.names ?? []).map((name) => `--alias=${name}`);
      await attachOnly(target, [{ network, flags }], networksOf(target.container));
    }),
  );
}

function draftNote({ container }: Target, kind: CutPlan['kind'], network: string): Omit<CutNote, 'record'> {
  const containerId = container.Id;
  if (kind !== 'move') return { containerId, within: kind === 'stay' ? networksOf(container) : [], move: null };
  return {
    containerId,
    within: [network],
    move: { to: network, names: namesOf(container), from: attachmentsOf(container) },
  };
}

async function probe(servers: CutServers, _request: CutRequest, onIdle?: () => void): Promise<CutProof> {
  const targets = await findTargets(servers);
  const loose = targets.find((target) => !isWithin(target));
  const [first] = targets;
  if (loose === undefined && first !== undefined)
    return probeNetworks(
      first.engine,
      [...new Set(targets.flatMap(({ container }) => networksOf(container)))],
      first.host.image,
      onIdle,
    );
  const plan = await planCut(targets);
  return unproven(
    plan.kind === 'none' ? plan.gap : `the container ${loose?.container.Name} has a network outside the cut`,
  );
}

async function read(servers: CutServers): Promise<CutState[]> {
  const places = await findPlaces(servers);
  if (places.every(({ volumes }) => volumes.length === 0))
    return places.map(({ server }) => ({ host: server.host.name, record: null, stands: false, hasRemains: false }));
  const targets = await Promise.all(places.map(lookAt));
  const stayed = targets.filter(({ note }) => note?.move === null && note.within.length > 0);
  const isAlone = await areAlone(stayed);
  return targets.map((target) => {
    const { server, note } = target;
    // Where no cut could be made, the note is all that was put in place.
    const isBare = currentNote(target)?.within.length === 0;
    const stands = isBare || (isWithin(target) && (isAlone || !stayed.includes(target)));
    return { host: server.host.name, record: note?.record ?? null, stands, hasRemains: note !== null };
  });
}

async function lift(servers: CutServers): Promise<void> {
  const targets = await findTargets(servers);
  const networks = new Map(
    targets.flatMap(({ engine, note }) => (note?.move ? [[note.move.to, engine] as const] : [])),
  );
  const closed = [...networks.keys()].map(closeEntranceTo);
  // A container without a fixed address could be given the one that another is about to ask for.
  const isFixed = ({ note }: Target): boolean =>
    note?.move?.from.some(({ flags }) => flags.some((flag) => /^--ip6?=/.test(flag))) === true;
  await settleAll([...closed, ...targets.filter(isFixed).map(moveBack)]);
  await settleAll(targets.filter((target) => !isFixed(target)).map(moveBack));
  for (const [network, engine] of networks) await removeIfUnused(engine, network);
  await settleAll(targets.map(({ engine, volumes }) => removeNotes(engine, volumes)));
}

async function moveBack(target: Target): Promise<void> {
  const { engine, container } = target;
  const move = currentNote(target)?.move;
  if (move == null) return;
  await attachOnly(target, move.from, [move.to]);
  // A server keeps using the address that it has lost. etcd does not give up those connections for minutes.
  if (hasProcess(container)) await engine.demand(['restart', container.Id]);
}

/** It attaches first, because Docker gives a container without any network its first one again at a start. */
async function attachOnly(
  { engine, container }: Target,
  wanted: readonly Attachment[],
  unwanted: readonly string[],
): Promise<void> {
  const present = networksOf(container);
  const change = async (verb: 'connect' | 'disconnect', network: string, flags: readonly string[]): Promise<void> => {
    const result = await engine.call(['network', verb, ...flags, network, container.Id]);
    if (result.code === 0) return;
    const isGone = !(await listNetworks(engine)).includes(network);
    throw new HostError(
      container.Name,
      'refused',
      `${engine.name} cannot ${verb} the container ${container.Name} and the network ${network}: ${reasonOf(result)}`,
      `${isGone ? 'Create that network or the container again' : 'Remove that cause'}. Then run the same command again`,
    );
  };
  for (const { network, flags } of wanted) if (!present.includes(network)) await change('connect', network, flags);
  for (const network of unwanted)
    if (present.includes(network) && !wanted.some((each) => each.network === network))
      await change('disconnect', network, []);
}

/** The network stays for as long as a container of the drill that was not named is on it. */
async function removeIfUnused(engine: Engine, network: string): Promise<void> {
  const [all, existing] = await Promise.all([engine.inspectAll(), listNetworks(engine)]);
  const users = all.filter((container) => networksOf(container).includes(network));
  if (!existing.includes(network) || !users.every(({ Config }) => HELPER_LABEL in Config.Labels)) return;
  // A helper may be ending by itself, and then this fails.
  if (users.length > 0) await engine.call(['rm', '--force', ...users.map(({ Id }) => Id)]);
  await engine.demand(['network', 'rm', network]);
}

/** A container that was created again under the same name has the networks that its operator gave it. */
function currentNote({ note, container }: Target): CutNote | null {
  return note?.containerId === container.Id ? note : null;
}

function isWithin(target: Target): boolean {
  const networks = networksOf(target.container);
  return networks.length > 0 && networks.every((name) => currentNote(target)?.within.includes(name));
}

/** It asks each engine once. */
async function findPlaces(servers: CutServers): Promise<Place[]> {
  const listings = new Map<string, Promise<NoteVolume[]>>();
  return Promise.all(
    servers.map(async (server) => {
      const { host } = server;
      if (!(host instanceof ContainerHost)) throw new Error(`${host.target} is not a container`);
      const engine = await host.engine();
      const key = `${engine.machine.target} ${engine.name}`;
      const listing = listings.get(key) ?? listNoteVolumes(engine);
      listings.set(key, listing);
      const all = await listing;
      // The operator may have given the id of the container.
      const name = all.length === 0 ? '' : (await host.look()).Name;
      return { server, host, engine, volumes: all.filter(({ container }) => container === name) };
    }),
  );
}

async function lookAt(place: Place): Promise<Target> {
  const [newest] = place.volumes;
  const [container, note] = await Promise.all([place.host.look(), newest ? readNote(place.engine, newest) : null]);
  return { ...place, container, note };
}

async function findTargets(servers: CutServers): Promise<Target[]> {
  return Promise.all((await findPlaces(servers)).map(lookAt));
}
