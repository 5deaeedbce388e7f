import path from 'node:path';
import { sudoPasswords } from '../../../sites/sudo-password.ts';
import { commandOn } from '../../../sites/transports.ts';
import { STOPPED } from '../../../model/causes.ts';
import { type Command, shellCommand } from '../../../model/command.ts';
import type { Cause, Remedy, RepairSite } from '../../../model/troubles.ts';
import type { HostFindings } from './facts.ts';

/**
 * Turns the remedy of a cause into a line that the operator types on this machine.
 * @param healthy The members that are seen to work.
 * @param quorum How many of them have to agree on a file before it is copied.
 */
export function remedyCommand(
  cause: Cause,
  findings: HostFindings,
  healthy: readonly HostFindings[],
  quorum: number,
): Command | null {
  if (cause === STOPPED) return startCommand(findings);
  const { site } = findings;
  const remedy = findRemedy(cause, findings);
  if (site === null || remedy === null || findings.hasRemedy === true) return null;
  if ('line' in remedy) return commandOn(site.target, remedy);
  if ('copies' in remedy) {
    // Both sides of a mismatch log it, so only the files show which one differs.
    const others = healthy.filter(
      ({ sharedFiles }) => sharedFiles !== undefined && sharedFiles !== findings.sharedFiles,
    );
    const source = others.find(
      (each) => others.filter(({ sharedFiles }) => sharedFiles === each.sharedFiles).length >= quorum,
    );
    return source?.site == null ? null : copyFiles(remedy.copies, source.site, site);
  }
  if (site.unit === null) return null;
  const file = dropInPath(site.unit, cause);
  const print = shellCommand('printf', '%s\\n', '[Service]', ...remedy.unitLines).line;
  const steps = (run: (...words: string[]) => string): string =>
    [
      run('mkdir', '-p', path.posix.dirname(file)),
      `${print} | ${run('tee', file)}`,
      run('systemctl', 'daemon-reload'),
    ].join(' && ');
  // sudo cannot ask for its password in a pipe, so the pipe moves to the host.
  if (sudoPasswords().isAskedBy(site.target))
    return commandOn(site.target, { line: steps((...words) => shellCommand(...words).line) });
  return { line: steps((...words) => on(site, ...words)) };
}

/** A start is printed only if `recover run` would do nothing else to that server. */
function startCommand({ start, course }: HostFindings): Command | null {
  return course?.action === 'start' && course.atRisk === undefined && !course.renewsLog ? (start ?? null) : null;
}

function findRemedy(cause: Cause, { site, server }: HostFindings): Remedy | null {
  const logged = server?.lastRun?.sightings.find(({ causes }) => causes.includes(cause));
  // A server that still runs after a fatal message has only failed to reload its settings.
  if (site === null || (logged?.message.weight === 'fatal' && server?.isRunning === true)) return null;
  return cause.remedy?.(site, logged?.record ?? '') ?? null;
}

/** Returns a script and its arguments, which succeed on the host if the remedy has been applied already. */
export function remedyTest(cause: Cause, findings: HostFindings): readonly [string, ...string[]] | null {
  const remedy = findRemedy(cause, findings);
  const unit = findings.site?.unit;
  if (remedy === null || 'copies' in remedy) return null;
  if ('test' in remedy) return remedy.test;
  const isLoaded = '[ -s "$1" ] && [ "$(systemctl show --value -p NeedDaemonReload -- "$2")" = no ]';
  return unit == null ? null : [isLoaded, dropInPath(unit, cause), unit];
}

/** systemd reads these files in the order of their names, and the last value wins. */
function dropInPath(unit: string, { id }: Cause): string {
  return `/etc/systemd/system/${unit}.d/zz-${id}.conf`;
}

/** tar keeps the owner and the mode, shows nothing of the content, and leaves each replaced file under another name. */
function copyFiles(files: readonly string[], from: RepairSite, to: RepairSite): Command {
  const pack = on(from, 'tar', '-C', from.dataDir, '-cf', '-', ...files);
  return { line: `${pack} | ${on(to, 'tar', '-C', to.dataDir, '-xf', '-', '--backup=numbered')}` };
}

function on({ target }: RepairSite, ...words: string[]): string {
  return commandOn(target, shellCommand(...words), 'piped').line;
}
