// The check for a server that runs on deleted or replaced files, and the first step of its rescue.
import path from 'node:path';
import type { Fact } from '../../../cluster/fact.ts';
import { flagsOfTargets } from '../../../sites/containers/transport.ts';
import { commandOn } from '../../../sites/transports.ts';
import { type EndpointState, isRefused } from '../../../live/endpoint-state.ts';
import { DELETED_FILES } from '../../../model/causes.ts';
import { command, formatCommand, type ShellCommand, shellCommand } from '../../../model/command.ts';
import { causedBy, type DoctorCheck, notKnown, wrong } from '../../../model/doctor-check.ts';
import type { Installation } from '../../../model/host-rules.ts';
import { describeLostFiles, type LostFile, RESCUED_SNAPSHOT } from '../../../model/lost-files.ts';

export const LOST_FILES_CHECK = 'deleted-files';

/** What only the process of a server still has. */
export interface LastCopy {
  /** Empty if all its files are in place. */
  readonly files: readonly LostFile[];
  /** Its host, or the empty string for this machine. */
  readonly target: string;
  /** The directory in which it has opened them. */
  readonly dataDir: string;
  /** Set if that directory was renamed as a whole. */
  readonly movedTo?: string | undefined;
  readonly installation: Pick<Installation, 'toSnapshot'>;
}

export interface RescueFacts {
  readonly state: EndpointState | null;
  /** Absent if the server is not running, or is not known. */
  readonly lastCopy?: Fact<LastCopy> | undefined;
}

export function findLastCopy(server: RescueFacts | null): LastCopy | null {
  const found = server?.lastCopy;
  return found?.isKnown === true && found.value.files.length > 0 ? found.value : null;
}

/** Most servers take a snapshot only while they have a leader. One that could not be asked is given the benefit. */
export function givesSnapshot(state: EndpointState | null, { installation }: LastCopy): boolean {
  if (state === null || state.state === 'serving' || isRefused(state.state)) return true;
  return state.state === 'no-leader' && state.isMute !== true && installation.toSnapshot !== undefined;
}

/** The directory of the copies. It is on the data disk, which outlives a container and has room for the data. */
export function copiesOf({ dataDir, files }: LastCopy): string {
  return path.posix.join(dataDir, `rescued-${/\d+/.exec(files[0]?.link ?? '')?.[0]}`);
}

/** The command that copies the open files, with their owners, into a directory beside those that replaced them. */
export function copyOpenFiles(copy: LastCopy): ShellCommand {
  const { files, dataDir, target } = copy;
  const steps = files.flatMap(({ link, path: file }) => {
    const own = file.startsWith(`${dataDir}/`) ? path.posix.relative(dataDir, file) : path.posix.basename(file);
    const to = path.posix.join(copiesOf(copy), own);
    return [shellCommand('mkdir', '-p', path.posix.dirname(to)).line, shellCommand('cp', '-pL', link, to).line];
  });
  const line = [...new Set(steps)].join(' && ');
  // kubectl runs one program, and no shell.
  return commandOn(target, target.startsWith('k8s://') ? shellCommand('sh', '-c', line) : { line });
}

/** There is no check if all files are in place. */
export function judgeLostFiles(server: RescueFacts): DoctorCheck[] {
  if (server.lastCopy?.isKnown === false) return [notKnown(LOST_FILES_CHECK, server.lastCopy.reason)];
  const copy = findLastCopy(server);
  if (copy === null) return [];
  const flags = { o: RESCUED_SNAPSHOT, ...(copy.target !== '' && flagsOfTargets([copy.target])) };
  const first = givesSnapshot(server.state, copy) ? command('snapshot save', [], flags) : copyOpenFiles(copy);
  const fix = `Do not stop or restart it. Save its data, and then follow doctor: ${formatCommand(first)}`;
  const check = wrong(LOST_FILES_CHECK, `it ${describeLostFiles(copy.files)}`, fix);
  return [causedBy(DELETED_FILES, { ...check, fixCommand: first })];
}
