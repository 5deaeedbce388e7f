// What a bare `doctor` offers: the servers on this machine and the saved profiles, each with its command.
import { InspectorError } from '../../engine/errors.ts';
import { resultOrError } from '../../engine/live/failures.ts';
import { command, type Command, formatCommand, placeholder, unquoted, withSudo } from '../../engine/model/command.ts';
import { asSentence, counted } from '../../engine/model/measure-words.ts';
import { hideCredentials } from '../../engine/model/secrets.ts';
import {
  type ContainerSighting,
  listLocalServers,
  type ProcessSighting,
} from '../../engine/workflows/doctor/local-servers.ts';
import { type Profile, readProfiles } from '../../engine/workflows/profiles/profile.ts';
import { escapeControl } from '../frame/escape.ts';
import { hang } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';

interface Offer {
  readonly title: string;
  readonly command: Command;
  readonly needsSudo?: true;
}

export interface KnownClusters {
  readonly containers: readonly Offer[];
  readonly processes: readonly Offer[];
  readonly profiles: readonly Offer[];
  /** Sentences about what is missing from the lists. */
  readonly notes: readonly string[];
}

const NAMES = unquoted('<name>,<name>,<name>');

const WAYS: readonly Offer[] = [
  { title: 'On hosts, with ssh and sudo', command: command('doctor', [], { host: NAMES }) },
  { title: 'In Kubernetes', command: command('doctor', [], { statefulset: unquoted('<namespace>/<name>') }) },
  { title: 'In Docker or Podman', command: command('doctor', [], { container: NAMES }) },
  { title: 'Through the client API only', command: command('doctor', [], { endpoint: placeholder('host:port') }) },
  { title: "From a server's log only", command: command('doctor', [], { log: placeholder('file') }) },
];

export async function findKnownClusters(product: string | undefined, env: NodeJS.ProcessEnv): Promise<KnownClusters> {
  const [local, saved] = await Promise.all([listLocalServers(product), resultOrError(readProfiles(env))]);
  const listed = local.groups.flatMap(({ containers }) => containers).filter(({ isRunning }) => isRunning).length;
  const unlisted = local.containedCount - listed;
  const notes = [...local.problems, ...(saved instanceof InspectorError ? [saved.message] : [])];
  if (unlisted > 0)
    notes.push(
      `${counted(unlisted, 'server runs', 'servers run')} in a pod, or in a container that this user cannot list. For pods, use --statefulset`,
    );
  const profiles = saved instanceof InspectorError ? [] : saved;
  notes.push(...profiles.flatMap(({ error }) => error?.message ?? []));
  return {
    containers: local.groups.map(offerContainers),
    processes: local.processes.map(offerProcess),
    profiles: profiles.flatMap(({ name, profile }) => (profile === null ? [] : offerProfile(name, profile))),
    notes: notes.map((note) => (note.endsWith('?') ? note : asSentence(note, ['docker', 'podman']))),
  };
}

function offerContainers({ product, project, containers }: ContainerSighting): Offer {
  const stopped = containers.filter(({ isRunning }) => !isRunning).length;
  const facts = [
    `${product} in ${counted(containers.length, 'container')}`,
    project === null ? '' : ` of the Compose project ${project}`,
    stopped === 0 ? '' : `, ${stopped} not running`,
  ];
  const container = containers.map(({ name }) => name).join(',');
  return { title: facts.join(''), command: command('doctor', [], { container }) };
}

function offerProcess({ product, pid, user, connection }: ProcessSighting): Offer {
  const title = `${product}, process ${pid} of ${user}`;
  if (connection !== null) return { title, command: command('doctor', [], connection) };
  if (process.getuid?.() === 0)
    return { title, command: command('doctor', [], { 'cluster-kind': product, endpoint: placeholder('host:port') }) };
  const line = formatCommand(command('doctor', [], { 'cluster-kind': product }));
  return {
    title: `${title}, whose settings this user cannot read`,
    command: { line: withSudo(line) },
    needsSudo: true,
  };
}

function offerProfile(name: string, { host, statefulset, container, endpoint }: Profile): Offer {
  const places = [host ?? statefulset ?? container ?? endpoint?.map(hideCredentials) ?? []].flat().join(', ');
  return { title: places === '' ? name : `${name}: ${places}`, command: command('doctor', [], { profile: name }) };
}

export function offeredCommands({ containers, processes, profiles }: KnownClusters): Command[] {
  return [...containers, ...processes, ...profiles].map((offer) => offer.command);
}

/** If nothing is known, the lines show the ways to name a cluster. */
export function* knownLines(known: KnownClusters, style: Style): Lines {
  yield* offerLines('Servers on this machine:', [...known.containers, ...known.processes], style);
  yield* offerLines('Saved profiles:', known.profiles, style);
  if (offeredCommands(known).length === 0)
    yield* offerLines('No server and no profile was found here. Name your cluster:', WAYS, style);
  for (const note of known.notes) yield* hang(style, '', escapeControl(note));
  if (known.notes.length > 0) yield '';
}

/** The servers whose settings this user cannot read, each with the command that can. */
export function offersWithSudo({ processes }: KnownClusters): Command[] {
  return processes.flatMap((offer) => (offer.needsSudo === true ? [offer.command] : []));
}

/** For a run that has found a server by itself. Processes are left out, because that server is one of them. */
export function* otherLines({ containers, profiles }: KnownClusters, style: Style): Lines {
  yield* offerLines('To examine containers with their logs and disks, name them:', containers, style);
  yield* offerLines('Saved profiles:', profiles, style);
}

/** A command is never wrapped, so that it can be copied. */
function* offerLines(heading: string, offers: readonly Offer[], style: Style): Lines {
  if (offers.length === 0) return;
  yield heading;
  for (const offer of offers) {
    yield* hang(style, '  ', escapeControl(offer.title));
    yield `    ${style.command(escapeControl(formatCommand(offer.command)))}`;
  }
  yield '';
}
