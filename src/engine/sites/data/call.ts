import { DriftError, type InspectorError, PartialError, RefusedError, UnreadableError } from '../../errors.ts';
import { FREE_SPACE_ON_HOST } from '../../model/free-space.ts';
import type { HostResult } from '../host.ts';
import { type HostData, placeName } from './shape.ts';

/** A process on a host that has one of the member's files open. */
export interface HostUser {
  readonly pid: string;
  readonly program: string;
  readonly file: string;
}

export function inUseError({ host }: Pick<HostData, 'host'>, { pid, program, file }: HostUser): RefusedError {
  return new RefusedError(
    'process-running',
    `${program} (pid ${pid}) on ${host.name} has ${file} open`,
    'Stop the server there, and whatever would start it again. Then run the command again',
  );
}

/** The reason and the details of a script's refusal; empty if it printed none. */
export function refusalOf({ stdout }: HostResult): string[] {
  return /^refused\t(.*)$/m.exec(stdout)?.[1]?.split('\t') ?? [];
}

const AGAIN = 'Nothing is lost, and the same command continues where this one stopped';

/**
 * Explains why a script failed.
 * @param phase What the script does: it only reads, it prepares a change beside the data, or it swaps files.
 */
export function scriptError(data: HostData, result: HostResult, phase: 'read' | 'stage' | 'swap'): InspectorError {
  const { host, dataDir } = data;
  const [reason, detail = '', program = '', file = ''] = refusalOf(result);
  const whole = (name: string): string => (name.startsWith('./') ? `${dataDir}${name.slice(1)}` : name);
  const subject = `${whole(detail)} on ${host.name}`;
  switch (reason) {
    case 'in-use':
      return inUseError(data, { pid: detail, program, file: whole(file) });
    case 'changed':
      return new DriftError('drift', `${subject} has changed since it was read`, 'Stop what writes to it', [detail]);
    case 'link':
      return new RefusedError(
        'symlink',
        `${subject} is a symbolic link that cannot be followed safely`,
        'Check that its target is mounted, and belongs to the owner of the link',
      );
    case 'too-many':
      return new RefusedError(
        'too-many-files',
        `${subject} holds more than 20,000 files`,
        'Name the data directory of one member',
      );
    case 'busy':
      return new RefusedError(
        'apply-running',
        `another change of ${dataDir} is running on ${host.name} (pid ${detail})`,
        'Wait until it has ended, then run the command again',
      );
    case 'no-proc':
      return new RefusedError(
        'not-possible',
        `${host.name} has no /proc, so a running server would not be noticed`,
        'Mount /proc there',
      );
    case 'unreadable':
      return new UnreadableError(`${host.target}:${detail}`, 'is not a directory that can be read');
    case 'differs':
      return new PartialError(
        `the copy of ${subject} does not have the expected digest`,
        `Something writes to the data, or the disk is failing. ${AGAIN}`,
      );
    case 'lost':
      return new PartialError(`${subject} is gone before it was swapped in`, 'Undo the recovery, then run it again');
    default:
  }
  const isFull = reason === 'full' || /No space left|quota exceeded/i.test(result.stderr);
  const said = result.stderr.trim().split('\n').at(-1) || `exit status ${result.code}`;
  if (phase === 'read') return new UnreadableError(placeName(data), said);
  const problem = isFull
    ? `the disk of ${dataDir} on ${host.name} is full`
    : `${dataDir} on ${host.name} cannot be changed (${said})`;
  const hint = `${isFull ? FREE_SPACE_ON_HOST : 'Remove the cause'}. ${AGAIN}`;
  if (phase === 'swap') return new PartialError(problem, hint);
  return new RefusedError(isFull ? 'no-space' : 'not-possible', `${problem}; its data was not changed`, hint);
}
