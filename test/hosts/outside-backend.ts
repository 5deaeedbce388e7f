// Gives a Vault on the bed a reason to reach another machine, and counts the packets that get there. The backend is a
// stand-in for the Consul behind a secrets engine, at a second address of the laptop.
import assert from 'node:assert/strict';
import path from 'node:path';
import { pause } from '../helpers/pause.ts';
import { type Bed, LAPTOP } from './bed/bed.ts';
import { callApi } from './bed/products/hashicorp.ts';
import { countPackets } from './cut-helpers.ts';

const BACKEND = '10.77.0.50';
const LEASE_SECONDS = 8;

/**
 * Calls `backUp` while production holds a lease, and returns once that has run out. Production has then revoked it, and
 * every copy of the backup tries to do so as soon as it is unsealed.
 * @returns How to read the number of packets that have been sent to the backend's address since, from any machine.
 */
export async function backUpWithLease(bed: Bed, backUp: () => Promise<unknown>): Promise<() => Promise<number>> {
  await bed.root(LAPTOP, `ip address add ${BACKEND}/24 dev eth0`);
  const backend = bed.spawnOnLaptop(['node', path.join(import.meta.dirname, 'lease-backend.mjs'), BACKEND, '8500']);
  await backend.waitForOutput(/listening/);
  const count = () => countPackets(bed, LAPTOP, ['0.0.0.0/0'], BACKEND);
  const readProduction = await count();
  await callApi(bed, 1, 'sys/mounts/stand-in', { type: 'consul' });
  await callApi(bed, 1, 'stand-in/config/access', { address: `${BACKEND}:8500`, token: 'stand-in' });
  await callApi(bed, 1, 'stand-in/roles/app', { consul_policies: ['app'], ttl: `${LEASE_SECONDS}s` });
  await callApi(bed, 1, 'stand-in/creds/app');
  await backUp();
  assert.doesNotMatch(backend.stdout, /DELETE/, 'the lease ran out before the backup was complete');
  await backend.waitForOutput(/DELETE/);
  assert.ok((await readProduction()) > 0, 'the counter sees production');
  // Production must not be counted for the connections that it keeps open.
  await backend.kill();
  await pause(500);
  return count();
}

/** How often the copy on host `n` has tried to send a packet for which it had no route. */
export async function countAttempts(bed: Bed, n: number): Promise<number> {
  const table = await bed.root(n, 'grep ^Ip: "/proc/$(pgrep -x backup-copy)/net/snmp"');
  const [names, values] = table.split('\n').map((line) => line.split(' '));
  return Number(values[names.indexOf('OutNoRoutes')]);
}
