import { commandOn } from '../../../hosts/transports.ts';
import { type Command, shellCommand } from '../../../model/command.ts';
import type { Cause, RepairSite } from '../../../model/troubles.ts';
import type { Patient } from './facts.ts';

/**
 * Turns the remedy of a cause into a line that the operator types on this machine.
 * @param healthy The members that are seen to work.
 * @param quorum How many of them have to agree on a file before it is copied.
 */
export function remedyCommand(
  cause: Cause,
  patient: Patient,
  healthy: readonly Patient[],
  quorum: number,
): Command | null {
  const { site, server } = patient;
  const logged = server?.lastRun?.sightings.find(({ message }) => message.causes.includes(cause));
  const remedy = site === null ? null : cause.remedy?.(site, logged?.line ?? '');
  if (site === null || remedy == null) return null;
  // A server that still runs after a fatal message has only failed to reload its settings.
  if (logged?.message.weight === 'fatal' && server?.isRunning === true) return null;
  if ('line' in remedy) return commandOn(site.target, remedy);
  if ('copies' in remedy) {
    // Both sides of a mismatch log it, so only the files show which one differs.
    const others = healthy.filter(
      ({ sharedFiles }) => sharedFiles !== undefined && sharedFiles !== patient.sharedFiles,
    );
    const source = others.find(
      (each) => others.filter(({ sharedFiles }) => sharedFiles === each.sharedFiles).length >= quorum,
    );
    return source?.site == null ? null : copyFiles(remedy.copies, source.site, site);
  }
  if (site.unit === null) return null;
  const directory = `/etc/systemd/system/${site.unit}.d`;
  const text = shellCommand('printf', '%s\\n', '[Service]', ...remedy.unitLines).line;
  // systemd reads these files in the order of their names, and the last value wins.
  const write = `${text} | ${on(site, 'tee', `${directory}/zz-${cause.id}.conf`)}`;
  return { line: [on(site, 'mkdir', '-p', directory), write, on(site, 'systemctl', 'daemon-reload')].join(' && ') };
}

/** tar keeps the owner and the mode, shows nothing of the content, and leaves each replaced file under another name. */
function copyFiles(files: readonly string[], from: RepairSite, to: RepairSite): Command {
  const pack = on(from, 'tar', '-C', from.dataDir, '-cf', '-', ...files);
  return { line: `${pack} | ${on(to, 'tar', '-C', to.dataDir, '-xf', '-', '--backup=numbered')}` };
}

function on({ target }: RepairSite, ...words: string[]): string {
  return commandOn(target, shellCommand(...words)).line;
}
