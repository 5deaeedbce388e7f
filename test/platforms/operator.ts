// Runs on the operator's machine of a bed: operator.ts <the flags that name the hosts, as JSON> <a clause, or hold>.
import { setTimeout as pause } from 'node:timers/promises';
import { lockHosts } from '../../src/engine/sites/lock.ts';
import { openNamedHosts } from '../../src/engine/sites/named-hosts.ts';
import { findServer } from '../../src/engine/sites/platforms.ts';
import { CLAUSES } from './clauses.ts';

const [names, clause] = process.argv.slice(2);
// The connections of the tool do not keep a process alive.
const timer = setInterval(() => undefined, 1000);
const { hosts } = await openNamedHosts(JSON.parse(names));
try {
  if (clause === 'hold') {
    await lockHosts(hosts, 'bob');
    console.log('locked');
    await pause(120_000);
  } else await CLAUSES[clause](await Promise.all(hosts.map((host) => findServer(host, {}))));
} finally {
  await Promise.all(hosts.map((host) => host.close()));
  clearInterval(timer);
}
