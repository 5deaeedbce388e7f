// Runs on the laptop of a bed. Takes hosts, the allowed addresses in JSON, and calls of the cut, and prints their results.
import { InspectorError } from '../../src/engine/errors.ts';
import type { AllowedAddress } from '../../src/engine/sites/cut/cut.ts';
import { HOST_CUT } from '../../src/engine/sites/cut/host-cut.ts';
import { findServer } from '../../src/engine/sites/servers/find-server.ts';
import { sshHost } from '../../src/engine/sites/ssh/ssh.ts';
import { RECORD } from './cut-helpers.ts';

const [targets = '', allowed = '[]', ...calls] = process.argv.slice(2);
const hosts = targets.split(',').map(sshHost);
// The tests themselves hold connections open on the hosts.
const request = {
  allowed: JSON.parse(allowed) as AllowedAddress[],
  overrides: ['host-shared'],
  onWarning: console.error,
};
const servers = await Promise.all(hosts.map((host) => findServer(host, {})));
const results: Record<string, unknown> = {};
const ms: Record<string, number> = {};
try {
  for (const call of calls as (keyof typeof HOST_CUT)[]) {
    const startedAt = performance.now();
    results[call] = await (call === 'impose'
      ? HOST_CUT.impose(servers, request, RECORD)
      : HOST_CUT[call](servers, request));
    ms[call] = Math.round(performance.now() - startedAt);
  }
} catch (error) {
  if (!(error instanceof InspectorError)) throw error;
  results['error'] = `${error.message}. ${error.hint}`;
}
await Promise.all(hosts.map((host) => host.close()));
const drift = servers.flatMap(({ nextStart }) => nextStart?.drift.warnings ?? []);
process.stdout.write(JSON.stringify({ ...results, ms, drift }));
