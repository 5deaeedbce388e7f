import assert from 'node:assert/strict';
import { useBed, waitFor } from '../bed/bed.ts';
import { CONTROL_PLANE } from '../bed/products/kubeadm.ts';
import { controlPlanePids, deploy, KUBEADM_BED, pidsOf } from '../kubeadm-helpers.ts';

const SCRIPT = 'test/hosts/static-pod-script.ts';
const MANIFESTS = '/etc/kubernetes/manifests';
const KEY = '/etc/kubernetes/pki/etcd/peer.key';

describe('static pods under the real kubelet', function () {
  this.timeout(600_000);
  const theBed = useBed({ ...KUBEADM_BED, hosts: 1 });
  const attempt = (...verbs: string[]) => theBed().script(SCRIPT, ['cp-1', ...verbs]);
  const succeed = async (...verbs: string[]): Promise<string> => {
    const { code, stdout, stderr } = await attempt(...verbs);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const etcd = () => pidsOf(theBed(), 1, 'etcd');
  const digests = () => theBed().root(1, `cd ${MANIFESTS}; ls -A; stat -c '%a %U' *; sha256sum *`);
  let original: string;

  before(async () => {
    await deploy(theBed(), 1, 'first');
    original = await digests();
  });
  afterEach(async () => {
    await theBed().waitHealthy();
    assert.equal(await digests(), original);
  });

  it('stops and starts, each of them twice, and reads the log', async () => {
    await succeed('stop', 'stop');
    assert.deepEqual(await etcd(), []);
    await succeed('start');
    const started = await etcd();
    assert.match(await succeed('start', 'log'), /^\{"level":/);
    assert.deepEqual([started.length, await etcd()], [1, started]);
  });

  it('does not stop a pod that a copy of its manifest would keep running', async () => {
    await theBed().root(1, `cp ${MANIFESTS}/etcd.yaml ${MANIFESTS}/etcd.yaml.bak`);
    const { stderr } = await attempt('stop');
    await theBed().root(1, `rm ${MANIFESTS}/etcd.yaml.bak`);
    assert.match(stderr, /cp-1: .*etcd\.yaml\.bak describes the same pod as etcd\.yaml/);
    await succeed('start');
  });

  it('reports a start that fails, and starts the pod while the kubelet is backing off', async () => {
    const bed = theBed();
    await succeed('stop');
    await bed.root(1, `mv ${KEY} ${KEY}.away`);
    // The process may be seen in the moment before it fails.
    await waitFor(
      'a failed start',
      async () => /ended right after its start: .*peer\.key/.test((await attempt('start')).stderr),
      400_000,
    );
    const isBackingOff = () =>
      bed.root(1, 'journalctl -u kubelet | grep -q "back-off 40s restarting failed container=etcd"');
    await waitFor('a long back-off', isBackingOff, 240_000, 1000);
    await bed.root(1, `mv ${KEY}.away ${KEY}`);
    await succeed('start');
    assert.equal((await etcd()).length, 1);
  });

  it('stops a pod without a kubelet, and starts the kubelet or says that it is not running', async () => {
    const bed = theBed();
    await bed.root(1, 'systemctl stop kubelet; systemctl mask kubelet');
    await succeed('stop');
    assert.deepEqual(await etcd(), []);
    assert.match((await attempt('start')).stderr, /cp-1: etcd cannot start, because the kubelet is not running/);
    await bed.root(1, 'systemctl unmask kubelet');
    await succeed('start');
  });

  it('stops and changes a pod under a kubelet that has never reached an API server', async () => {
    const bed = theBed();
    await bed.root(1, `mv ${MANIFESTS}/kube-apiserver.yaml /root`);
    await bed.powerOff(1);
    await bed.powerOn(1);
    await bed.waitHealthy();
    await succeed('stop');
    assert.deepEqual(await etcd(), []);
    await bed.root(1, `sed -i s/election-timeout=2000/election-timeout=2001/ ${MANIFESTS}.parked/etcd.yaml`);
    await succeed('start');
    assert.match(await bed.root(1, 'pgrep -ax etcd'), /election-timeout=2001/);
    await succeed('stop');
    await bed.root(
      1,
      `sed -i s/timeout=2001/timeout=2000/ ${MANIFESTS}.parked/etcd.yaml; mv /root/kube-apiserver.yaml ${MANIFESTS}`,
    );
    await succeed('start');
  });

  it('finishes a restart of the control plane that was killed while its manifests were parked', async () => {
    const bed = theBed();
    await deploy(bed, 1, 'second');
    const before = await controlPlanePids(bed, 1);
    const running = bed.spawnScript(SCRIPT, ['cp-1', 'dependents']);
    await waitFor('a parked manifest', () => bed.root(1, `test ! -e ${MANIFESTS}/kube-apiserver.yaml`), 120_000, 10);
    await running.killGroup();

    assert.equal(await succeed('dependents'), `${CONTROL_PLANE.join(' ')}\n`);
    const after = await controlPlanePids(bed, 1);
    assert.equal(after.filter((pid) => !before.includes(pid)).length, 3);
    await deploy(bed, 1, 'third');
  });
});
