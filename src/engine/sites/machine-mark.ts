// What a machine says about itself, so that it is recognised under any name. Only digests are kept.
import crypto from 'node:crypto';
import type { MachineMark } from '../model/change-record.ts';
import { shellScript } from '../system/shell-script.ts';
import { machineOf } from './containers/container-host.ts';
import type { Host } from './host.ts';

const MAX_LINKS = 16;

const digest = (text: string): string => crypto.hash('sha256', `raft-inspector ${text}`).slice(0, 16);

/** Null if the machine has told nothing. */
export function parseMachineMark(line: string): MachineMark | null {
  const [system = '', addresses = ''] = line.split('\t');
  const links = addresses.split(/\s+/).filter((address) => /[1-9a-f]/.test(address));
  if (system === '' && links.length === 0) return null;
  return { system: digest(system), links: links.slice(0, MAX_LINKS).map(digest) };
}

/** Null for a pod, or for a container on this machine. Neither has a second name. */
export async function readMachineMark(host: Host): Promise<MachineMark | null> {
  const machine = machineOf(host);
  return machine && parseMachineMark((await machine.run(shellScript('sites/shell/machine-mark.sh'))).stdout);
}
