import { commandOn } from '../../../hosts/transports.ts';
import { type Command, shellCommand } from '../../../model/command.ts';
import type { Cause, RepairSite } from '../../../model/troubles.ts';
import type { Patient } from './facts.ts';

/**
 * Turns the remedy of a cause into a line that the operator types on this machine.
 * @param healthy A server of the same cluster that is seen to work.
 */
export function remedyCommand(cause: Cause, { site, server }: Patient, healthy: RepairSite | null): Command | null {
  const logged = server?.lastRun?.sightings.find(({ message }) => message.causes.includes(cause));
  const remedy = site === null ? null : cause.remedy?.(site, logged?.line ?? '');
  if (site === null || remedy == null) return null;
  if ('line' in remedy) return commandOn(site.target, remedy);
  if ('copies' in remedy) return healthy && copyFiles(remedy.copies, healthy, site);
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
