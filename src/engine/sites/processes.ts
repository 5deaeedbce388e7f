import { shellScript } from '../system/shell-script.ts';
import type { Host } from './host.ts';
import { runTask, splitRecords } from './task.ts';

/** A process on a host, as /proc shows it. */
export interface HostProcess {
  readonly pid: number;
  /** Differs between two processes, even if they get the same pid. */
  readonly identity: string;
  /** When it started, in clock ticks after the boot. */
  readonly startTicks: number;
  readonly words: readonly string[];
  readonly environment: ReadonlyMap<string, string>;
  readonly workingDirectory: string | null;
  /** The path from which it was started. A newer program may have replaced the file since. */
  readonly executable: string | null;
  /** A name, or a number if the user has none. */
  readonly user: string;
  /** Whether it has a root directory or process ids of its own, as in a container. */
  readonly isContained: boolean;
  /** The systemd service whose control group it is in. */
  readonly unit: string | null;
  /** The first regular files that it has open, with the paths that it sees. */
  readonly openFiles: readonly string[];
  /** Set if it only may be the server, because its data directory is unknown. It is waited for, but never killed. */
  readonly isUncertain?: boolean;
}

/** Lists the processes of one server. */
export type FindProcesses = () => Promise<HostProcess[]>;

/** The kernel keeps this many characters of a program's name. */
const NAME_LENGTH = 15;

/**
 * Lists the processes whose programs begin with one of these names, and the scripts of Node.js. The caller decides by
 * the command line which of them it means. Processes that have ended and only wait for their parent are left out.
 */
export async function listProcesses(
  host: Pick<Host, 'name' | 'run'>,
  programs: readonly string[],
): Promise<HostProcess[]> {
  const names = programs.map((name) => name.slice(0, NAME_LENGTH));
  const script = shellScript('sites/shell/list-processes.sh');
  const output = await runTask(host, 'list the processes', script, names, { maxBytes: 32 * 1024 ** 2 });
  return splitRecords(output, 9).flatMap(toProcess);
}

function toProcess(record: readonly string[]): HostProcess[] {
  const [stat = '', contained, cwd = '', exe = '', owner = '', cgroup = '', cmdline = '', environ = ''] = record;
  const pid = Number.parseInt(stat, 10);
  // See man 5 proc: the state follows the name, and the start time is field 22.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  if (fields[0] === 'Z' || fields[0] === 'X') return [];
  const [user = '', uid = ''] = owner.split(' ');
  const variables = decodeStrings(environ).map((text): [string, string] => {
    const at = text.indexOf('=');
    return [text.slice(0, at), text.slice(at + 1)];
  });
  return [
    {
      pid,
      identity: `${pid}:${fields[19]}`,
      startTicks: Number(fields[19]),
      words: decodeStrings(cmdline),
      environment: new Map(variables),
      workingDirectory: cwd.replace(/ \(deleted\)$/, '') || null,
      executable: exe.replace(/ \(deleted\)$/, '') || null,
      user: user === 'UNKNOWN' ? uid : user,
      isContained: contained !== '',
      unit: /^(?!.*\/user\.slice\/).*?\.slice\/([^/\n]+\.service)(?:\/|$)/m.exec(cgroup)?.[1] ?? null,
      openFiles: (record[8] ?? '').split('\n').flatMap((line) => line.replace(/ \(deleted\)$/, '') || []),
    },
  ];
}

function decodeStrings(base64: string): string[] {
  const text = Buffer.from(base64, 'base64').toString('utf8');
  return text === '' ? [] : text.replace(/\0$/, '').split('\0');
}

/** A child of the server has the same command line for a moment. */
export function identifyOldest(processes: readonly HostProcess[]): string | null {
  const certain = processes.filter(({ isUncertain }) => isUncertain !== true);
  return certain.toSorted((a, b) => a.startTicks - b.startTicks || a.pid - b.pid)[0]?.identity ?? null;
}

export function killablePids(processes: readonly HostProcess[]): number[] {
  return processes.filter(({ isUncertain }) => isUncertain !== true).map(({ pid }) => pid);
}

/** Sends SIGKILL, and runs `then` right after it, before a supervisor can react. `then` reads its argument as `$1`. */
export async function killProcesses(
  host: Host,
  pids: readonly (number | string)[],
  then = ':',
  argument = '',
): Promise<void> {
  const script = `for pid in $2; do kill -s KILL "$pid" 2>/dev/null; done; ${then}`;
  await runTask(host, 'kill the server', script, [argument, pids.join(' ')]);
}
