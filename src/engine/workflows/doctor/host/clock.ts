import fs from 'node:fs';
import { run } from '../../../system/process.ts';
import { type DoctorCheck, good, notKnown, wrong } from '../../../model/doctor-check.ts';

/** Whether the clock of this host is synchronised, and which service reports that. */
export interface ClockFacts {
  readonly isSynchronised: boolean;
  readonly source: string;
}

/** systemd-timesyncd creates this file when it has set the clock. */
export const SYNCHRONISED = '/run/systemd/timesync/synchronized';
const ASK_MS = 1000;

/** Runs a read-only program and returns its output, or null if it is missing, fails or times out. */
export type Ask = (program: string, ...words: string[]) => Promise<string | null>;

const askHere: Ask = async (program, ...words) => {
  const { code, stdout } = await run(program, words, { timeoutMs: ASK_MS });
  return code === 0 ? stdout : null;
};

/**
 * Asks `timedatectl`, chrony and systemd-timesyncd in turn, but no time server. Returns null if none of them answers.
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
    ? good(name, `synchronised according to ${facts.source}`)
    : wrong(
        name,
        `not synchronised according to ${facts.source}; leases and certificates depend on the clock`,
        'Turn time synchronisation on: timedatectl set-ntp true, or start chronyd',
      );
}
