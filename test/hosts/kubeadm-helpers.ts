import assert from 'node:assert/strict';
import { type Bed, type BedOptions, LAPTOP, waitFor } from './bed/bed.ts';
import { CONTROL_PLANE, etcdctl, KUBEADM_INSTALLER, kubectl } from './bed/products/kubeadm.ts';
import type { RunResult } from './run-helpers.ts';

export const KUBEADM_BED: BedOptions = { product: KUBEADM_INSTALLER, electionMs: 2000 };
const PATIENCE_MS = 240_000;

/** Creates a Deployment through one host, and waits until a controller manager has made its ReplicaSet. */
export async function deploy(bed: Bed, n: number, name: string): Promise<void> {
  const create = ['create', 'deployment', name, '--image', 'images.invalid/none', '--replicas', '0'];
  const hasReplicaSet = async (): Promise<boolean> => {
    if (!(await deployments(bed, n)).includes(name)) await kubectl(bed, n, ...create);
    return (await kubectl(bed, n, 'get', 'replicasets', '--selector', `app=${name}`, '--output', 'name')) !== '';
  };
  await waitFor(`the ReplicaSet of ${name}`, hasReplicaSet, PATIENCE_MS, 1000);
}

/** The Deployments in the cache of a host's API server. */
export async function deployments(bed: Bed, n: number): Promise<string[]> {
  const answer = await kubectl(bed, n, 'get', '--raw', '/apis/apps/v1/deployments?resourceVersion=0');
  return (JSON.parse(answer) as { items: { metadata: { name: string } }[] }).items.map(({ metadata }) => metadata.name);
}

export async function revisionOf(bed: Bed, n: number): Promise<number> {
  return (JSON.parse(await etcdctl(bed, n, 'get', 'none', '-w', 'json')) as { header: { revision: number } }).header
    .revision;
}

/** The processes of a program on a host. */
export async function pidsOf(bed: Bed, n: number, program: string): Promise<string[]> {
  return (await bed.tryRoot(n, 'pgrep -x "$1"', program.slice(0, 15))).stdout.split('\n').filter(Boolean);
}

export async function controlPlanePids(bed: Bed, n: number): Promise<string[]> {
  return (await Promise.all(CONTROL_PLANE.map((program) => pidsOf(bed, n, program)))).flat();
}

/** Gives a host a new disk with its first manifests and certificates, and starts its kubelet. */
export async function reinstall(bed: Bed, n: number): Promise<void> {
  await bed.wipe(n);
  await bed.startService(n);
}

/** Checks that a run has left three voters, and that every API server serves exactly these Deployments and a new one. */
export async function assertControlPlaneWorks(bed: Bed, result: RunResult, kept: readonly string[]): Promise<void> {
  assert.equal(result.code, 0, result.said);
  assert.deepEqual(result.data.voters, { healthy: 3, wanted: 3 });
  await bed.waitHealthy();
  await deploy(bed, 1, 'fresh');
  for (const n of bed.members) {
    const isRight = async () => assert.deepEqual(await deployments(bed, n), [...kept, 'fresh'].toSorted());
    await waitFor(`the API server of ${bed.name(n)}`, isRight, PATIENCE_MS, 1000);
    const manifests = await bed.root(n, 'ls /etc/kubernetes/manifests');
    assert.equal(manifests, ['etcd', ...CONTROL_PLANE].map((name) => `${name}.yaml\n`).join(''));
  }
  await assertNoKeyOnLaptop(bed);
}

export function restartedHosts({ data }: RunResult): (string | null)[] {
  const restarts = data.events.filter(({ step, status }) => step === 'restart-clients' && status === 'done');
  return restarts.map(({ host }) => host).toSorted((a, b) => String(a).localeCompare(String(b)));
}

/** Searches every place that the laptop's user can write to for a line of each private key of the hosts. */
export async function assertNoKeyOnLaptop(bed: Bed): Promise<void> {
  const read = 'find /etc/kubernetes/pki -name "*.key" | while read -r key; do sed -n 2p "$key"; done';
  const lines = (await Promise.all(bed.members.map((n) => bed.root(n, read)))).join('').trim();
  assert.ok(lines.split('\n').length >= 30, lines);
  const found = await bed.tryRoot(LAPTOP, 'grep -rlsF -D skip -e "$1" /home /tmp /var /run /dev/shm', lines);
  assert.equal(found.stdout, '');
}
