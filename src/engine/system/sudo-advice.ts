import fs from 'node:fs';
import path from 'node:path';
import { type Command, commandText, formatCommand, placeholder, PROGRAM, shellCommand } from '../model/command.ts';

/** Where sudo looks for programs by default. It does not use the caller's PATH. */
const SUDO_PATH = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];

interface CommandLine {
  /** The words that start this very program, with absolute paths. */
  readonly program: readonly string[];
  /** The words that were typed after its name, without secrets. */
  readonly words: readonly string[];
}

/** Null when the tool runs as a library in another program. */
let typed: CommandLine | null = null;

/** Notes the command line of this run, so that advice can repeat it. */
export function rememberCommandLine(line: CommandLine): void {
  typed = line;
}

/**
 * Returns a hint and the command to type. Even root can be denied access, by a network file system that maps it to
 * `nobody` or in a container that lacks the capability.
 * @param uid The owner of what was denied, if it is known.
 */
export function adviseSudo(uid: number | null): { hint: string; next: Command[] } {
  const command =
    typed === null
      ? commandText('inspect member', [placeholder('place')])
      : formatCommand(shellCommand(PROGRAM, ...typed.words));
  if (process.geteuid?.() !== 0)
    return { hint: `Run it with sudo${programHint()}`, next: [{ line: `sudo ${command}` }] };
  if (uid === null || uid === 0)
    return { hint: 'Even root is denied this here: run it on the host that has the data', next: [] };
  return {
    hint: `Even root is denied this here: run it as the owner${programHint()}`,
    next: [{ line: `sudo -u '#${uid}' ${command}` }],
  };
}

/** A tool in the user's home directory, or an executable that was just copied to a host, is not on sudo's PATH. */
function programHint(): string {
  if (typed === null || SUDO_PATH.some((directory) => fs.existsSync(path.join(directory, PROGRAM)))) return '';
  const program = formatCommand(shellCommand(...typed.program));
  return `. If sudo does not find ${PROGRAM}, write this in its place: ${program}`;
}
