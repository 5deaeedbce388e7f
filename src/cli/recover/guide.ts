import type { SilentMajorityError } from '../../engine/cluster/situation/silent-majority.ts';
import { DeclinedError, InspectorError } from '../../engine/errors.ts';
import { commandText } from '../../engine/model/command.ts';
import { asSentence, showList } from '../../engine/model/measure-words.ts';
import type { LiveFlagValues } from '../cluster/live-flags.ts';
import type { HostFlagValues } from '../flags/hosts.ts';
import { askText } from '../frame/change-command.ts';
import { escapeControl } from '../frame/escape.ts';
import { writeError } from '../frame/output.ts';
import { lastingPasswordFile } from '../sudo/source.ts';

// The questions of `recover run` on a terminal.

async function ask(message: string): Promise<string> {
  return (await askText(message, 'interrupted; nothing was changed')).trim();
}

/** @throws {DeclinedError} If the operator gives no answer. */
async function demand(message: string): Promise<string> {
  const answer = await ask(message);
  if (answer === '') throw new DeclinedError('no answer was given; nothing was changed', '');
  return answer;
}

export async function askForHosts(): Promise<string[]> {
  writeError(
    'Name all machines of the cluster, including lost ones, as you would for ssh.\n' +
      'Nothing is changed until you have seen a preview and confirmed it.\n',
  );
  return (await demand('Hosts:')).split(/[\s,]+/).filter((name) => name !== '');
}

export async function askForService(why: string): Promise<Pick<HostFlagValues, 'service-stop' | 'service-start'>> {
  writeError(`${escapeControl(asSentence(why))}\n`);
  return {
    'service-stop': await demand('Command that stops it, as root:'),
    'service-start': await demand('Command that starts it, as root:'),
  };
}

/** Asks in words what `--override nodes-unreachable` attests. @throws {DeclinedError} Unless the answer is yes. */
export async function askForAttestation({ machines, reason }: SilentMajorityError): Promise<void> {
  writeError(
    `${escapeControl(asSentence(reason, machines))}\n` +
      'A second cluster beside them would split the writes. Check at your provider, hypervisor or power supply.\n',
  );
  const answer = await ask(`Off or fenced, and staying so: ${escapeControl(showList(machines))}? Type yes:`);
  if (answer.toLowerCase() !== 'yes')
    throw new DeclinedError('the old majority may still serve; nothing was changed', 'Bring it back, or switch it off');
}

/** The work is done by now, so nothing that happens here is a failure of the command. */
export async function offerProfile(flags: HostFlagValues & Omit<LiveFlagValues, 'lab'>, kind: string): Promise<void> {
  try {
    const name = await ask('Name under which to save these hosts as a profile (Enter skips):');
    if (name === '') return;
    const { saveProfile } = await import('../../engine/workflows/profiles/save-profile.ts');
    const profile = { ...flags, 'cluster-kind': kind, 'sudo-password-file': lastingPasswordFile() };
    const file = saveProfile(name, profile, process.env);
    const lines = [`Saved in ${file}`, `Next time: ${commandText('recover run', [], { profile: name })}`];
    for (const line of lines) writeError(`  ${escapeControl(line)}\n`);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    if (!(error instanceof DeclinedError)) writeError(`No profile was saved: ${escapeControl(error.message)}\n`);
  }
}
