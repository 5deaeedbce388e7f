// Faults that first show only as "sealed", "no answer" or "no leader".
import assert from 'node:assert/strict';
import { type Bed, waitFor } from '../bed/bed.ts';
import { callApi } from '../bed/products/hashicorp.ts';
import { type Breakage, makeFollower, onHost } from './breakages.ts';

const AUDIT = '/var/log/vault';
/** The unit has mounts of its own. */
const AS_SERVER = 'nsenter -m -t $pid';

async function leaderOf(bed: Bed): Promise<number> {
  const { stdout } = await bed.cli(['leader', 'show', '--endpoint', bed.endpoint(1), '--json']);
  const { data } = JSON.parse(stdout) as { data: { name?: string; leader: string } };
  return bed.members.find((n) => (data.name ?? data.leader).startsWith(bed.name(n)))!;
}

const onAll = (bed: Bed, script: string) => Promise.all(bed.members.map((n) => onHost(bed, script, n)));

/** Gives Vault an audit file on a volume of its own, and runs the script on all hosts. */
function withAuditFile(script: string) {
  return async (bed: Bed): Promise<void> => {
    await onAll(bed, `mkdir -p ${AUDIT}; ${AS_SERVER} mount -t tmpfs -o size=4m,mode=777 tmpfs ${AUDIT}`);
    await callApi(bed, 1, 'sys/audit/file', { type: 'file', options: { file_path: `${AUDIT}/audit.log` } });
    await onAll(bed, script);
    // The last page of the file still takes a few records.
    await waitFor('requests to fail', () =>
      assert.rejects(callApi(bed, 1, 'sys/mounts'), /internal error/).then(() => true),
    );
  };
}

async function removeAuditFile(bed: Bed): Promise<void> {
  await bed.client(['vault', 'audit', 'disable', 'file'], { env: { VAULT_ADDR: bed.endpoint(1) } });
  await onAll(bed, `${AS_SERVER} umount -l ${AUDIT}`);
}

/** A rule on the host itself, which drops its answers from these ports. */
function closePorts(bed: Bed, n: number, verb: 'add' | 'del', ...ports: number[]): Promise<string> {
  const rules = ['tcp', 'udp'].flatMap((protocol) =>
    ports.map((port) => `ip rule ${verb} priority 9 ipproto ${protocol} sport ${port} blackhole`),
  );
  return bed.root(n, rules.join('; '));
}

const untilUnhealthy = (bed: Bed) =>
  waitFor('the others to miss it', () => assert.rejects(bed.installer.checkHealth(bed, bed.members)).then(() => true));

/** With UDP left open the server stays healthy, as one with a closed port is for a part of the time. */
function closedWhileHealthy(product: 'consul' | 'nomad', port: number): Breakage {
  const rule = (verb: string) => (bed: Bed) =>
    bed.root(3, `ip rule ${verb} priority 9 ipproto tcp sport ${port} blackhole`);
  return {
    cause: 'cut-off',
    title: 'its port for gossip is closed while the others call it healthy',
    products: [product],
    make: (bed) => bed.waitHealthy().then(() => rule('add')(bed)),
    says: new RegExp(`from ${product}-1 to ${product}-3 at [\\d.]+:${port} gets no answer`),
    fails: 'members',
    byHand: rule('del'),
  };
}

/** A fault that shows on the port of the leader, whichever host that is. */
function closedOnLeader(product: 'vault' | 'consul', port: number): Breakage {
  let leader = 0;
  return {
    cause: 'cut-off',
    title: 'a firewall closes the peer port of the leader, which still reaches the others',
    products: [product],
    refusesWrites: true,
    make: async (bed) => closePorts(bed, (leader = await leaderOf(bed)), 'add', port),
    says: new RegExp(`:${port} gets no answer`),
    byHand: (bed) => closePorts(bed, leader, 'del', port),
  };
}

export const SYMPTOMS: readonly Breakage[] = [
  {
    cause: 'audit-blocked',
    title: 'the volume of its audit file is full',
    products: ['vault'],
    refusesWrites: true,
    make: withAuditFile(`${AS_SERVER} sh -c 'cat /dev/zero >>${AUDIT}/audit.log || :'`),
    says: /audit file \/var\/log\/vault\/audit.log is on the volume \/var\/log\/vault, which has 0 B/,
    // The space of an open file is freed only by the printed command.
    byHand: (bed) => onAll(bed, `${AS_SERVER} rm ${AUDIT}/audit.log`),
    cleanUp: removeAuditFile,
  },
  {
    cause: 'audit-blocked',
    title: 'logrotate has made its audit file for root',
    products: ['vault'],
    refusesWrites: true,
    make: withAuditFile(`${AS_SERVER} install -m 600 /dev/null ${AUDIT}/audit.log; kill -HUP $pid`),
    says: /audit.log: permission denied/,
    byHand: (bed) => onAll(bed, `${AS_SERVER} chown vault ${AUDIT}/audit.log`),
    cleanUp: removeAuditFile,
  },
  {
    cause: 'cut-off',
    title: 'its own firewall closes the port for Raft',
    products: ['consul'],
    make: (bed) =>
      makeFollower(bed)
        .then(() => closePorts(bed, 3, 'add', 8300))
        .then(() => untilUnhealthy(bed)),
    says: /from consul-1 to consul-3 at [\d.]+:8300 gets no answer/,
    byHand: (bed) => closePorts(bed, 3, 'del', 8300),
  },
  {
    cause: 'cut-off',
    title: 'its own firewall closes the port for gossip',
    products: ['consul'],
    make: (bed) =>
      makeFollower(bed)
        .then(() => closePorts(bed, 3, 'add', 8301))
        .then(() => untilUnhealthy(bed)),
    says: /from consul-1 to consul-3 at [\d.]+:8301 gets no answer/,
    byHand: (bed) => closePorts(bed, 3, 'del', 8301),
  },
  closedWhileHealthy('consul', 8301),
  closedWhileHealthy('nomad', 4648),
  {
    cause: 'cut-off',
    title: 'its peer port is closed while nothing is written',
    products: ['vault'],
    staysIdle: true,
    make: (bed) => makeFollower(bed).then(() => closePorts(bed, 3, 'add', 8201)),
    says: /from vault-1 to vault-3 at [\d.]+:8201 gets no answer/,
    fails: 'members',
    byHand: (bed) => closePorts(bed, 3, 'del', 8201),
  },
  closedOnLeader('vault', 8201),
  closedOnLeader('consul', 8300),
];
