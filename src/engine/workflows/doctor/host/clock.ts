import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { type DoctorCheck, good, notKnown, wrong } from '../check.ts';

/** Whether something keeps the clock of this host right, and who says so. */
export interface ClockFacts {
  readonly isSynchronised: boolean;
  readonly source: string;
}

/** systemd-timesyncd makes it when it has set the clock. */
const SYNCHRONISED = '/run/systemd/timesync/synchronized';
const ASK_MS = 1000;

/** Runs a program that only looks; null where it is missing, fails or does not answer. */
export type Ask = (program: string, ...words: string[]) => Promise<string | null>;

const askHere: Ask = (program, ...words) =>
  new Promise((resolve) => {
    execFile(program, words, { timeout: ASK_MS, encoding: 'utf8' }, (error, stdout) =>
      resolve(error === null ? stdout : null),
    );
  });

/**
 * What this host itself knows: the kernel's mark, which `timedatectl` reads, or chrony's. No time server is asked. Null
 * where nothing tells.
 */
export async function clockFacts(ask: Ask = askHere, mark = SYNCHRONISED): Promise<ClockFacts | null> {
  const said = (await ask('timedatectl', 'show', '--property', 'NTPSynchronized', '--value'))?.trim();
  if (said === 'yes' || said === 'no') return { isSynchronised: said === 'yes', source: 'timedatectl' };
  const leap = /^Leap status\s*:\s*(.+)$/m.exec((await ask('chronyc', '-n', 'tracking')) ?? '')?.[1];
  if (leap !== undefined) return { isSynchronised: leap.trim() !== 'Not synchronised', source: 'chrony' };
  return fs.existsSync(mark) ? { isSynchronised: true, source: 'systemd-timesyncd' } : null;
}

export function judgeClock(facts: ClockFacts | null): DoctorCheck {
  const name = 'clock';
  if (facts === null)
    return notKnown(name, 'neither timedatectl nor chrony answers; a container has the clock of its host');
  return facts.isSynchronised
    ? good(name, `synchronised, says ${facts.source}`)
    : wrong(
        name,
        `not synchronised, says ${facts.source}: leases and certificates go by it`,
        'Turn time synchronisation on: timedatectl set-ntp true, or start chronyd',
      );
}
