// Network rules that a host loads again before its server starts. The cut of a restore drill and the block of old voters
// are both kept in this way.
import path from 'node:path';
import { shellScript } from '../../system/shell-script.ts';
import type { HostServer } from '../servers/find-server.ts';

export type FirewallProgram = 'nft' | 'iptables';

/** The text that is stored beside the rules, for systemd to run. */
export function loadScript(): string {
  return shellScript('sites/kept-rules/shell/load.sh');
}

/** The unit that starts a server at boot, or an empty string. */
export function findStartingUnit({ service, foundIn }: HostServer): string {
  if (service.kind === 'systemd') return service.title;
  if (service.kind === 'static-pod') return 'kubelet.service';
  // With the operator's own commands, it is still the unit that starts the server at boot.
  return foundIn.endsWith('.service') ? path.posix.basename(foundIn) : '';
}

/** The values of one key in a survey, which has one fact on each line. */
export function valuesIn(survey: string, key: string): string[] {
  const lines = survey.split('\n').filter((line) => line.startsWith(`${key} `));
  return [...new Set(lines.map((line) => line.slice(key.length + 1)))];
}

/**
 * Makes a file that replaces the earlier rules of the same name in one transaction.
 * @param name That of the set's directory on the host, from which `common.sh` derives the same table and chains.
 */
export function frameRules(
  program: FirewallProgram,
  name: string,
  chains: Readonly<Record<'input' | 'output' | 'forward', readonly string[]>>,
): string {
  const hooks = Object.entries(chains);
  if (program === 'iptables') {
    const chainOf = (hook: string): string => `RAFT-${name === 'cut' ? 'CUT' : name}-${hook.toUpperCase()}`;
    return [
      '*filter',
      ...hooks.map(([hook]) => `:${chainOf(hook)} - [0:0]`),
      ...hooks.flatMap(([hook, rules]) => rules.map((rule) => `-A ${chainOf(hook)} ${rule}`)),
      'COMMIT',
    ].join('\n');
  }
  const table = `table inet raft_inspector_${name}`;
  return [
    // A table can be deleted only if it exists.
    table,
    `delete ${table}`,
    `${table} {`,
    ...hooks.flatMap(([hook, rules]) => [
      `  chain ${hook} {`,
      `    type filter hook ${hook} priority -1; policy accept;`,
      ...rules.map((rule) => `    ${rule}`),
      '  }',
    ]),
    '}',
  ].join('\n');
}
