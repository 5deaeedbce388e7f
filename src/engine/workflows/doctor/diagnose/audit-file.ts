// A server that cannot write its audit log refuses every request, and still calls itself active.
import { commandOn } from '../../../sites/transports.ts';
import type { EndpointState } from '../../../live/endpoint-state.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { AUDIT_BLOCKED } from '../../../model/causes.ts';
import { shellCommand } from '../../../model/command.ts';
import { printable } from '../../../model/control-characters.ts';
import { showSize } from '../../../model/measure-words.ts';
import { shellScript } from '../../../system/shell-script.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import type { ServerFacts } from '../host/server-checks.ts';
import type { Sighting } from '../log/scan.ts';
import type { AuditFile, Fault, HostFindings } from './facts.ts';

/** How Go words the failure of a call on a file. */
const FILE_ERROR = /\b(?:write|open|mkdir|chmod) (\/[^:"\\]+): /;
/** One audit record can take some pages. */
const FULL_BYTES = 64 * 1024;
const VOLUME_MS = 10_000;

function auditSightings({ lastRun }: ServerFacts): Sighting[] {
  return lastRun?.sightings.filter(({ message }) => message.causes[0] === AUDIT_BLOCKED) ?? [];
}

/** @param pid The process of the server, whose mounts may differ from those of its host. */
export async function examineAuditFile(
  { host }: HostServer,
  server: ServerFacts,
  pid: number | null,
): Promise<AuditFile | undefined> {
  const [path] = auditSightings(server).flatMap(({ line }) => FILE_ERROR.exec(line)?.[1] ?? []);
  if (path === undefined || !server.isRunning) return undefined;
  // The scripts of a container may run beside it, where the same path is on another file system.
  const isSeen =
    pid !== null || (await unlessFailed(host.orchestrator?.needsHelper() ?? Promise.resolve(true))) === false;
  const script = shellScript('workflows/doctor/diagnose/shell/find-volume.sh');
  const args = [pid === null ? '' : `/proc/${pid}/root`, path];
  const found = isSeen ? await unlessFailed(host.run(script, args, { timeoutMs: VOLUME_MS })) : null;
  const [, size, blocks, free, mountPoint] = /^(\d+) (\d+) (\d+)\n(.+)/.exec(found?.stdout ?? '') ?? [];
  const inBytes = (count: string | undefined): number => Number(count) * Number(size);
  return {
    path,
    volume:
      mountPoint === undefined || blocks === '0'
        ? null
        : { mountPoint: printable(mountPoint), totalBytes: inBytes(blocks), freeBytes: inBytes(free) },
    reopen: pid === null ? null : commandOn(host.target, shellCommand('kill', '-HUP', pid)),
  };
}

/** The log does not say when the device works again, so this is the fault only of a server that fails its clients. */
export function findAuditFault({ server, auditFile, failsRequests, brokenLinks }: HostFindings): Fault | null {
  const [seen] = server?.isRunning === true ? auditSightings(server) : [];
  const state = server?.state?.state;
  if (seen === undefined || !failsClients(state, failsRequests)) return null;
  const { volume = null, reopen = null } = auditFile ?? {};
  const isFull = volume !== null && volume.freeBytes < FULL_BYTES;
  if (volume !== null && !isFull && seen.line.includes('no space left on device')) return null;
  // A broken link was seen just now, and the error in the log may have been repaired long ago.
  if (!isFull && brokenLinks.length > 0) return null;
  return {
    cause: AUDIT_BLOCKED,
    evidence: auditFile === undefined ? [] : [describeFile(auditFile)],
    repair: describeRepair(auditFile, isFull),
    command: reopen,
    ...(!(isFull && state === 'serving') && { unconfirmed: ['Only the log shows this cause.'] }),
  };
}

function describeRepair(auditFile: AuditFile | undefined, isFull: boolean): string {
  const { path = 'its audit device', volume = null, reopen = null } = auditFile ?? {};
  const step =
    isFull && volume !== null
      ? `Free space on the volume ${volume.mountPoint}, or enlarge it. Audit records may have to be kept, so move them elsewhere`
      : `Correct what its log says about ${path}`;
  const then =
    reopen === null
      ? 'If you move or replace an audit file, send the server SIGHUP'
      : 'Then let the server open the file again';
  return `${step}. ${then}. A restart does not help, and seals the server`;
}

function failsClients(
  state: EndpointState['state'] | undefined,
  failsRequests: HostFindings['failsRequests'],
): boolean {
  return state === 'serving' ? failsRequests === true : state === 'no-leader';
}

function describeFile({ path, volume }: AuditFile): string {
  if (volume === null) return `its audit file is ${path}`;
  const room = `${showSize(volume.freeBytes)} of ${showSize(volume.totalBytes)} free`;
  return `its audit file ${path} is on the volume ${volume.mountPoint}, which has ${room}`;
}
