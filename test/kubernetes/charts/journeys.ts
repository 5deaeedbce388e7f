// What happens to the owner of a Helm release. Each journey starts from a healthy cluster, and must end with one.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { TOOL_IMAGE } from '../../containers/bed/tool-image.ts';
import { ROOT } from '../../helpers/cli.ts';
import { waitFor } from '../bed/bed.ts';
import { type Chart, Release } from './chart.ts';
import type { User } from './user.ts';

export interface Journey {
  readonly title: string;
  appliesTo?(chart: Chart): boolean;
  travel(user: User): Promise<unknown>;
}

/** Nobody looks at a cluster in the very second in which it fails. */
const UNTIL_NOTICED_MS = 20_000;
const REPOSITORY = '/backups/repository';

async function noticeAndRepair(user: User): Promise<void> {
  await delay(UNTIL_NOTICED_MS);
  await user.repair();
}

async function scaleDown(user: User, replicas: number): Promise<void> {
  const { release } = user;
  await release.kubectl('scale', `statefulset/${release.name}`, `--replicas=${replicas}`);
  const isServer = (name: string): boolean => [0, 1, 2].some((n) => release.podName(n) === name);
  const hasFewer = async () =>
    (await release.pods()).filter(({ metadata }) => isServer(metadata.name)).length === replicas;
  await waitFor('fewer pods', hasFewer, 180_000, 1000);
  await noticeAndRepair(user);
}

async function deleteTwoClaims(user: User): Promise<void> {
  const { release } = user;
  await release.bed.addVolumes(2);
  await release.kubectl(
    'delete',
    ...[0, 1].flatMap((n) => [`pvc/${release.claimName(n)}`, `pod/${release.podName(n)}`]),
  );
  await noticeAndRepair(user);
}

async function saveSnapshot(user: User): Promise<string> {
  const file = `${randomBytes(3).toString('hex')}.snap`;
  assert.equal((await user.run(`snapshot save -o ${file}`)).code, 0, 'snapshot save has failed');
  return file;
}

/** Installs raft-protect as the guide does, with a claim as its repository, and verifies what that holds in the end. */
async function protect(user: User, more: object, isEnough: (repository: string) => Promise<boolean>): Promise<void> {
  const { release } = user;
  const { bed, namespace } = release;
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const claim = `backups-${randomBytes(3).toString('hex')}`;
  await bed.addVolumes(1);
  await bed.create([{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: claim }, spec }], namespace);
  const values = { image: TOOL_IMAGE, statefulset: release.name, claim, repo: REPOSITORY, keepWithin: '7d', ...more };
  const install = ['upgrade', '--install', 'backup', `${ROOT}/deploy/helm/raft-protect`, '-n', namespace, '--wait'];
  try {
    user.commands++;
    await bed.helm([...install, '--timeout=3m'], { ...values, ...(await release.chart.prepareBackup(release)) });
    const volume = await release.kubectl('get', 'pvc', claim, '--output=jsonpath={.spec.volumeName}');
    const copy = path.join(user.directory, claim);
    const copyAndLook = (): Promise<boolean> => {
      fs.rmSync(copy, { recursive: true, force: true });
      fs.cpSync(path.join(bed.volumeDirectory(volume), path.basename(REPOSITORY)), copy, { recursive: true });
      return isEnough(copy);
    };
    await waitFor('the backup', copyAndLook, 180_000, 10_000);
    assert.equal((await user.type(`raft-inspector snapshot verify --repo ${claim}`)).code, 0, 'it is not verified');
  } finally {
    user.note(await release.kubectl('logs', 'deployment/backup').catch(String));
    await release.kubectl('delete', 'deployment/backup', '--ignore-not-found');
  }
}

/** Resolves to true once a repository has keys that were written after its first look at it. */
function holdsLaterWrites({ release }: User): (repository: string) => Promise<boolean> {
  let writtenAtMs: number | undefined;
  return async (repository) => {
    if (writtenAtMs === undefined) await release.write(10);
    writtenAtMs ??= Date.now();
    const { data } = JSON.parse((await release.bed.cli(['doctor', '--repo', repository, '--json'])).stdout);
    return Date.parse(data.protection.completeAt) > writtenAtMs;
  };
}

export const JOURNEYS = {
  // This one needs the older image, so it comes first.
  upgrade: {
    title: 'Helm upgrade',
    async travel(user) {
      const snapshot = await saveSnapshot(user);
      const plan = await user.run(
        `upgrade plan --soak 0s --to ${user.release.chart.newerVersion} --snapshot ${snapshot}`,
      );
      assert.equal(plan.code, 0, 'there is no plan');
      user.commands++;
      const patch = /kubectl .* patch statefulset .*/.exec(plan.text)?.[0];
      if (patch !== undefined) assert.equal((await user.type(patch)).code, 0, 'the patch has failed');
      const printed = /--set\s+([\w.]+=\w+)/.exec(plan.text)?.[1];
      await user.release.helm('upgrade', 'newer', printed === undefined ? [] : ['--set', printed]);
      await user.complete({ ...plan, text: plan.text.replace(patch ?? '', '') });
    },
  },
  healthy: {
    title: 'doctor, healthy',
    travel: async (user) => assert.equal((await user.run('doctor')).code, 0, 'doctor finds a fault'),
  },
  restart: {
    title: 'all pods restarted or sealed',
    async travel(user) {
      await user.release.deletePods([0, 1, 2]);
      await noticeAndRepair(user);
    },
  },
  corrupt: {
    title: 'one volume corrupt',
    async travel(user) {
      await user.release.crash([2], (volume) =>
        fs.writeFileSync(path.join(volume, user.release.chart.database), randomBytes(32_768), { flag: 'r+' }),
      );
      await noticeAndRepair(user);
    },
  },
  zero: { title: 'scaled to 0', travel: (user) => scaleDown(user, 0) },
  one: { title: 'scaled to 1', travel: (user) => scaleDown(user, 1) },
  keys: {
    title: '`kv restore`',
    appliesTo: (chart) => chart.keys !== undefined,
    async travel(user) {
      const keys = user.release.chart.keys!;
      const snapshot = await saveSnapshot(user);
      await keys.deleteAll(user.release);
      await user.complete(await user.run(`kv restore --prefix ${keys.prefix} --source ${snapshot}`));
    },
  },
  claims: { title: 'two claims deleted', travel: deleteTwoClaims },
  undo: {
    title: 'undo, and recover again',
    async travel(user) {
      await deleteTwoClaims(user);
      user.commands = 0;
      const line = /raft-inspector recover undo .*/.exec(user.lastRecovery?.text ?? '')?.[0];
      assert.ok(line, 'no recovery has printed its undo');
      await user.complete(await user.type(line));
      await noticeAndRepair(user);
    },
  },
  scheduled: {
    title: 'scheduled backup',
    travel: (user) =>
      protect(user, { snapshotEvery: '20s' }, async (repository) => {
        await user.release.write(1);
        const { stdout } = await user.release.bed.cli(['snapshot', 'list', '--repo', repository, '--json']);
        return JSON.parse(stdout).data.snapshots.length > 1;
      }),
  },
  continuous: { title: 'continuous backup', travel: (user) => protect(user, {}, holdsLaterWrites(user)) },
  // The test cannot reach the files of that volume afterwards, so only a new installation follows.
  full: {
    title: 'one volume full',
    async travel(user) {
      const { release } = user;
      const volume = await release.volumePath(2);
      const readSize = () => release.kubectl('get', 'pvc', release.claimName(2), '-o=jsonpath={..requests.storage}');
      const size = await readSize();
      await release.bed.kubectl('patch', 'storageclass', 'local', '--patch', '{"allowVolumeExpansion": true}');
      await release.crash([2], () => release.bed.fillVolume(volume));
      await Promise.resolve(release.product.unseal?.(release, 2)).catch(() => undefined);
      await release.write(300);
      // The bed has no driver that resizes a volume, so the test stands in for one.
      let isOver = false;
      const resizing = waitFor('a request', async () => isOver || (await readSize()) !== size, 3_600_000, 3000).then(
        () => release.bed.mountMemory(volume, '2g'),
      );
      try {
        await noticeAndRepair(user);
      } finally {
        isOver = true;
        await resizing;
      }
    },
  },
  reinstall: {
    title: 'reinstall and restore',
    async travel(user) {
      const { bed, chart, namespace, keys } = user.release;
      const snapshot = await saveSnapshot(user);
      const kept = chart.keptSecrets.map((name) => [name, user.release.secret(name)] as const);
      await user.release.remove();
      user.release = Release.prepare(bed, chart, namespace);
      await user.release.installChart('newer');
      await user.release.explained(() => chart.settle(user.release));
      for (const [name, value] of kept) user.release.keepSecret(name, value);
      user.release.expectKeys(keys);
      const first = await user.run(`recover run --snapshot ${snapshot}`);
      // A refusal names this flag without a command, because only a person knows that the installation is new.
      const flag = first.code === 0 ? undefined : /add (--replace \S+)/.exec(first.text)?.[1];
      if (flag !== undefined) user.unprinted.push('--replace, as the refusal says');
      await user.complete(flag === undefined ? first : await user.run(`recover run --snapshot ${snapshot} ${flag}`));
    },
  },
} satisfies Record<string, Journey>;
