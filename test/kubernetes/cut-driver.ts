// Runs on the laptop: cut-driver.ts <namespace>/<name> <allowed addresses as JSON> <step>… It prints what each step returns.
import type { AllowedAddress } from '../../src/engine/sites/cut/cut.ts';
import { POD_CUT } from '../../src/engine/sites/kubernetes/cut.ts';
import { openStatefulSet } from '../../src/engine/sites/kubernetes/transport.ts';
import { findServer } from '../../src/engine/sites/platforms.ts';

const [set = '', allowed = '[]', ...steps] = process.argv.slice(2);
const request = { allowed: JSON.parse(allowed) as AllowedAddress[] };
const { hosts } = await openStatefulSet(set, {});
// The connections of the tool do not keep a process alive.
const timer = setInterval(() => undefined, 1000);
const results: Record<string, unknown> = {};
try {
  const servers = await Promise.all(hosts.map((host) => findServer(host, {})));
  const actions: Record<string, () => Promise<unknown>> = {
    forecast: () => POD_CUT.forecast(servers, request),
    impose: () => POD_CUT.impose(servers, request, 'the record'),
    probe: () => POD_CUT.probe(servers, request),
    read: async () => (await POD_CUT.read(servers))[0],
    lift: () => POD_CUT.lift(servers),
    stop: () => Promise.all(servers.map(({ service }) => service.stop())),
  };
  for (const step of steps) results[step] = await actions[step]!();
} catch (error) {
  results['error'] = error;
} finally {
  await Promise.all(hosts.map((host) => host.close()));
  clearInterval(timer);
}
const plain = (_: string, value: unknown) =>
  value instanceof Error ? Object.assign({ message: value.message }, value) : value;
console.log(JSON.stringify(results, plain));
