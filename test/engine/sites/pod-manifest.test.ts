import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../../src/engine/errors.ts';
import {
  activeManifestPath,
  listPods,
  parkedManifestPath,
  readPodIdentity,
} from '../../../src/engine/sites/services/pod-manifest.ts';
import { staticPodService } from '../../../src/engine/sites/services/static-pod.ts';
import { localHost } from '../../helpers/local-host.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { onlyOnLinux, HOST_SCRIPTS } from '../../helpers/linux-only.ts';

function pod(container: object, name = 'etcd'): string {
  return JSON.stringify({ metadata: { name, namespace: 'kube-system' }, spec: { containers: [container] } });
}

describe('the manifest of a static pod', () => {
  onlyOnLinux(HOST_SCRIPTS);
  const host = localHost();
  let root: string;
  let manifest: string;
  const write = (file: string, text: string): void => {
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, text);
  };
  beforeEach(() => {
    root = temporaryDirectory('pod-manifest-');
    manifest = path.join(root, "the '$(manifests)", 'etcd.yaml');
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it('is read where it is parked, unless there is one in place', async () => {
    const parked = parkedManifestPath(manifest);
    assert.equal(activeManifestPath(parked), manifest);
    write(parked, pod({ name: 'etcd', command: ['etcd', '--data-dir=/parked'] }));
    assert.equal((await readPodIdentity(host, manifest)).dataDir, '/parked');
    write(manifest, pod({ name: 'etcd', command: ['etcd', '--data-dir', '/in place'] }));
    assert.equal((await readPodIdentity(host, manifest)).dataDir, '/in place');
  });

  it('names its program behind a shell, a wrapper or the entry point of an image', async () => {
    for (const start of [
      { command: ['/bin/sh', '-c', 'exec /usr/local/bin/etcd --data-dir=/data --name a'] },
      { command: ['/go-runner'], args: ['--log-file=/log', '/usr/bin/etcd', '--data-dir=/data'] },
      { args: ['--data-dir=/data'] },
    ]) {
      write(manifest, pod({ name: 'store', image: 'images.invalid:5000/etcd:3.5', ...start }));
      const { program, dataDir } = await readPodIdentity(host, manifest);
      assert.deepEqual([program, dataDir], ['etcd', '/data']);
    }
  });

  it('is refused if it is missing or describes no pod, and is then left out of a listing', async () => {
    await assert.rejects(readPodIdentity(host, manifest), UsageError);
    write(manifest, '{[\0');
    await assert.rejects(readPodIdentity(host, manifest), UsageError);
    write(`${manifest}.bak`, pod({ name: 'etcd', command: ['etcd'] }));
    write(path.join(path.dirname(manifest), '.hidden'), pod({ name: 'etcd', command: ['etcd'] }));
    assert.deepEqual([...(await listPods(host, path.dirname(manifest))).keys()], ['etcd.yaml.bak']);
  });

  it('is parked, and a stand-in kubelet is restarted if it does not release the pod', async () => {
    write(manifest, pod({ name: 'etcd', command: ['etcd'] }));
    const uid = 'a'.repeat(32);
    let sandbox = `pause 2 pod${uid}`;
    const run = async (script: string, args = [], options = {}) => {
      if (script === 'systemctl try-restart kubelet') sandbox = '';
      else if (args[0] !== 'logs') return host.run(script, args, options);
      return { code: 0, stdout: `kubelet 1\nuid ${uid}\n${sandbox}`, stderr: '' };
    };
    await staticPodService({ ...host, run }, manifest, { logs: 'logs', noticeMs: 1 }).stop();
    assert.deepEqual([sandbox, fs.existsSync(parkedManifestPath(manifest))], ['', true]);
  });
});
