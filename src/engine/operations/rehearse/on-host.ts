// A rehearsal on the host of the data, with the program that will serve it. The server runs in a network namespace of its
// own, so it can commit an entry only if the result makes it the only voter.
import { chooseHome, roomFor, type StagedChange } from '../../sites/data/change.ts';
import type { Listing } from '../../sites/data/listing.ts';
import { isMainFile, isSpareFile } from '../../sites/data/shape.ts';
import type { HostResult } from '../../sites/host.ts';
import { startTimeoutFor } from '../../live/servers/child-server.ts';
import { showSize } from '../../model/measure-words.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import type { RehearsalReport } from '../../model/verify-report.ts';
import { WORK_DIRECTORY } from '../../system/not-data.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { SPARE_BYTES } from './rehearse.ts';
import { doesNotStart, passed, rehearsalReport, unproven, type Verdict } from './verdict.ts';

const NO_CHANGE = { journal: '', plan: null, files: [], directories: [] };

const REASONS: Readonly<Record<string, (host: string) => string>> = {
  'no-namespace': (host) => `${host} cannot isolate a server, which takes unshare -n, setpriv and timeout`,
  'no-program': (host) =>
    `the server's program was not found on ${host}; that of a container is found only while it runs`,
  'not-runnable': (host) => `the server's program cannot be run on ${host} outside its service`,
  'no-room': (host) => `a copy of the data could not be made on ${host}`,
};

type Server = Pick<HostServer, 'host' | 'product' | 'program'>;

/** The directory of the rehearsal and the user of the server, which all scripts take first. */
export function placeArguments(listing: Listing): string[] {
  const home = chooseHome(listing, NO_CHANGE)?.source ?? listing.data.dataDir;
  const owner = listing.owner ?? listing.files.find((file) => isMainFile(file.path))?.owner ?? '0:0';
  return [`${home}/${WORK_DIRECTORY}-rehearsal`, owner];
}

/** Empty if the server runs in a container, or through another program. */
export function installedProgram({ program }: Server): string {
  return program?.length === 1 ? (program[0] ?? '') : '';
}

/** Empty unless the process that has the files open is the server. */
export function serverPid({ product }: Server, { user }: Listing): string {
  return user !== null && user.program === product.server?.onHost?.processName ? user.pid : '';
}

export function reasonIn({ stdout, stderr }: HostResult, host: string): string {
  const reason = REASONS[/^skipped\t(.*)$/m.exec(stdout)?.[1] ?? ''];
  return reason?.(host) ?? `the rehearsal could not be prepared on ${host} (${stderr.trim().split('\n')[0]})`;
}

function dataBytes({ files }: Listing): number {
  return files.reduce((sum, file) => sum + (isSpareFile(file.path) ? 0 : file.allocatedBytes), 0);
}

/** Whether the product and the platform allow it. The host itself may still lack something. */
export function canRehearseOnHost({ host, product }: Server): boolean {
  return product.server?.onHost !== undefined && host.abilities.isolatesServers;
}

/**
 * Why a recovery cannot be rehearsed on the host of a server; null if it can. It changes nothing.
 * @param listing The data before the result has been staged.
 */
export async function whyNotOnHost(server: Server, listing: Listing): Promise<string | null> {
  const { host, product } = server;
  if (product.server?.onHost === undefined) return `${product.title} cannot be rehearsed on its host`;
  if (!host.abilities.isolatesServers) return `a server cannot be isolated beside its container on ${host.name}`;
  const needed = 2 * dataBytes(listing) + SPARE_BYTES;
  const free = (roomFor(listing, NO_CHANGE)[0]?.freeBytes ?? 0) + bytesFreedByStop(listing);
  if (free < needed)
    return `${host.name} has ${showSize(free)} free, and the result and a copy of it need ${showSize(needed)}`;
  const args = [...placeArguments(listing), installedProgram(server), serverPid(server, listing)];
  const result = await host.run(shellScript('operations/rehearse/shell/check-host.sh'), args);
  return result.stdout.trim() === 'ready' ? null : reasonIn(result, host.name);
}

/** A running server removes its spare files when it stops. Those in a separate log directory may be on another disk. */
function bytesFreedByStop({ data, files, user }: Listing): number {
  if (user === null || data.walDir !== null) return 0;
  return files.reduce((sum, file) => sum + (isSpareFile(file.path) ? file.allocatedBytes : 0), 0);
}

/** Whether the program has to be taken from the running server, before that is stopped. */
export function needsKeptProgram(server: Server): boolean {
  return server.product.server?.onHost !== undefined && installedProgram(server) === '';
}

/** Keeps a copy of the running server's program on its host. If that fails, `whyNotOnHost` says so later. */
export async function keepProgram(server: Server, listing: Listing): Promise<void> {
  const pid = serverPid(server, listing);
  if (pid === '' || (await whyNotOnHost(server, listing)) !== null) return;
  const args = [...placeArguments(listing), pid, listing.user?.program ?? ''];
  await server.host.run(shellScript('operations/rehearse/shell/keep-program.sh'), args);
}

/** Removes that copy, once the real server has started. */
export async function discardProgram({ host }: Server, listing: Listing): Promise<void> {
  await host.run(shellScript('operations/rehearse/shell/discard-program.sh'), placeArguments(listing));
}

/** How a start on a copy has ended. `software` is null if no server was started. */
export interface StartOnCopy {
  readonly verdict: Verdict;
  readonly software: string | null;
}

/**
 * Starts the host's own server program on a copy of some files there, which are only read.
 * @param files Where each is on the host, by its path below the data directory.
 */
export async function startOnCopy(
  server: Server,
  listing: Listing,
  files: StagedChange['files'],
  startMs = startTimeoutFor(dataBytes(listing)),
): Promise<StartOnCopy> {
  const { host, product } = server;
  const rules = product.server?.onHost;
  if (rules === undefined) throw new Error(`${product.title} has no rules for a rehearsal on its host`);
  const words = [...rules.variables, '', ...rules.args];
  const lines = [...[...files].map((file) => ['file', ...file]), ...words.map((word) => ['word', word])];
  const seconds = Math.ceil(startMs / 1000);
  const result = await host.run(
    shellScript('operations/rehearse/shell/rehearse.sh'),
    [
      ...placeArguments(listing),
      installedProgram(server),
      rules.versionFlag,
      rules.servingLine,
      rules.fatalMarks.join('\n'),
      String(seconds),
    ],
    { input: lines.map((fields) => Buffer.from(`${fields.join('\t')}\n`)) },
  );
  const [first = '', outcome, ...log] = result.stdout.trim().split('\n');
  const software = `${rules.processName} ${/\d+\.\d+\.\d+\S*/.exec(first)?.[0] ?? 'of unknown version'}`;
  if (outcome !== 'serving' && outcome !== 'ended' && outcome !== 'late')
    return { verdict: unproven(reasonIn(result, host.name)), software: null };
  const verdict = {
    serving: passed(`${software} serves on a copy on ${host.name}`),
    ended: doesNotStart(software, log.join(' | ') || 'it printed nothing'),
    late: unproven(`${software} did not serve on a copy on ${host.name} within ${seconds} s`),
  }[outcome];
  return { verdict, software };
}

/** Rehearses the result of a recovery, whose files are on the host and are only read. */
export async function rehearseOnHost(
  plan: RecoveryPlan,
  server: Server,
  listing: Listing,
  files: StagedChange['files'],
  startMs?: number,
): Promise<RehearsalReport> {
  const { host } = server;
  const startedAt = performance.now();
  const { verdict, software } = await startOnCopy(server, listing, files, startMs);
  const durationMs = Math.round(performance.now() - startedAt);
  if (software === null)
    return rehearsalReport(plan, verdict, { software, isolation: null, phases: [], checks: [], durationMs });
  const ok = verdict.verdict === 'pass';
  return rehearsalReport(plan, verdict, {
    software,
    isolation: {
      kind: 'namespace',
      detail: `the server ran on ${host.name}, in a network namespace without any way out`,
    },
    phases: [{ name: 'start', ok, durationMs, detail: verdict.detail }],
    checks: ok ? [{ name: 'leader', ok, detail: 'it has loaded the data, elected itself and committed an entry' }] : [],
    durationMs,
  });
}
