// A copy in a pod of its own, for a laptop that has no server's program.
import assert from 'node:assert/strict';
import { skipWithout } from '../../helpers/skip-without.ts';
import { METRICS } from '../../hosts/backup-helpers.ts';
import { kubernetesMissing, useKubernetes, waitFor } from '../bed/bed.ts';
import { enforcePolicies, policiesMissing } from '../bed/policies.ts';
import { Operator } from '../operator.ts';

const READS = {
  vault: 'curl -sf -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/secret/bed?list=true"',
  etcd: `curl -sf -d '{"key": "AA==", "range_end": "AA==", "count_only": true}' "$ETCDCTL_ENDPOINTS/v3/kv/range"`,
  consul: 'curl -sf "$CONSUL_HTTP_ADDR/v1/kv/?keys"',
};
/** Without these, the tool would find the programs of the real machine. */
const NO_PROGRAMS = { VAULT_BINARY: '/none', ETCD_BINARY: '/none', CONSUL_BINARY: '/none' };

describe('a copy in a pod', function () {
  this.timeout(300_000);
  const bed = useKubernetes();

  async function deploy(context, product, options) {
    skipWithout(context, kubernetesMissing(product));
    const operator = await Operator.deploy(bed(), product, options);
    await operator.succeed('snapshot save', '-o', 'backup.snap');
    return operator;
  }

  function start({ workload, directory }, ...flags) {
    const words = ['snapshot', 'rehearse', 'backup.snap', ...workload.flags(), ...flags];
    return bed().spawnCli(words, { cwd: directory, input: null, env: NO_PROGRAMS });
  }

  /** Resolves once a shell has read from the copy, and waits for more input. */
  async function open(operator) {
    const shell = start(operator, '--shell');
    shell.child.stdin.write(`${READS[operator.workload.name]} && echo ' was read'\n`);
    await shell.waitForOutput(/ was read/);
    const [pod] = /raft-inspector-copy-\w+/.exec(shell.stderr.replaceAll('\n', ''));
    return { shell, pod };
  }

  async function leave(shell) {
    shell.child.stdin.end();
    return shell.ended;
  }

  async function assertNothingLeft(operator) {
    await operator.waitForHelpersToGo();
    const listPolicies = () => operator.workload.kubectl('get', 'networkpolicies', '--output=name');
    await waitFor('the policies to go', async () => !(await listPolicies()).includes('raft-inspector'), 60_000);
  }

  describe('of Vault', () => {
    let operator;
    const setSecurity = (level) =>
      bed().kubectl(
        'label',
        '--overwrite',
        'namespace',
        operator.workload.namespace,
        `pod-security.kubernetes.io/enforce=${level}`,
      );
    before(async function () {
      operator = await deploy(this, 'vault', {});
    });
    afterEach(() => setSecurity('restricted'));
    after(() => bed()?.removeWorkloads());

    it('gets no data in a restricted namespace whose plugin ignores policies', async () => {
      const { code, stderr } = await leave(start(operator, '--shell'));
      assert.equal(code, 4, stderr);
      assert.match(stderr.replaceAll(/\s+/g, ' '), /does not enforce them\. It got no data/);
      await assertNothingLeft(operator);
    });

    it('takes its own network down where it may, sends no packet, and goes with a tool that is killed', async () => {
      await setSecurity('privileged');
      const { workload } = operator;
      const { shell, pod } = await open(operator);
      const { spec } = JSON.parse(await workload.kubectl('get', 'pod', pod, '--output=json'));
      assert.ok(spec.volumes.every(({ emptyDir }) => emptyDir?.medium === 'Memory'));
      const inside = (script) => workload.kubectl('exec', pod, '--container=keeper', '--', 'sh', '-c', script);
      const readSent = () => inside('cat /sys/class/net/eth0/statistics/tx_packets');
      const before = await readSent();
      const { podIP } = (await workload.pod(0)).status;
      assert.match(
        await inside(`nc -w 2 ${podIP} 8200 2>&1 </dev/null; ip link set eth0 up 2>&1; :`),
        /unreachable[^]*not permitted/,
      );
      assert.equal(await readSent(), before);
      await shell.kill();
      await leave(shell);
      await assertNothingLeft(operator);
    });

    it('ends by itself when the tool falls silent', async () => {
      await setSecurity('privileged');
      const { shell, pod } = await open(operator);
      process.kill(shell.pid, 'SIGSTOP');
      const readPhase = () => operator.workload.kubectl('get', 'pod', pod, '--output=jsonpath={.status.phase}');
      await waitFor('the pod to end', async () => (await readPhase()) === 'Failed', 60_000, 2000).finally(
        () => void shell.killGroup('SIGCONT'),
      );
      await shell.waitForOutput(/The copy has ended: .* was lost/, 30_000);
      await leave(shell);
      await assertNothingLeft(operator);
    });

    it('runs under proven policies in a restricted namespace, unless another policy opens them', async function () {
      skipWithout(this, policiesMissing());
      await enforcePolicies(bed());
      const { workload } = operator;
      const { shell, pod } = await open(operator);
      const { podIP } = (await workload.pod(0)).status;
      const words = [
        '-n',
        workload.namespace,
        'exec',
        pod,
        '--container=keeper',
        '--',
        'nc',
        '-w',
        '2',
        podIP,
        '8200',
        '-e',
        'true',
      ];
      assert.notEqual((await bed().tryKubectl(words)).code, 0);
      await shell.kill();
      await leave(shell);
      await assertNothingLeft(operator);

      const spec = { podSelector: {}, policyTypes: ['Egress'], egress: [{}] };
      const policy = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name: 'all' }, spec };
      await bed().create([policy], workload.namespace);
      const { code, stderr } = await leave(start(operator, '--shell'));
      assert.equal(code, 4, stderr);
      assert.match(stderr.replaceAll(/\s+/g, ' '), /the NetworkPolicy all would let it reach/);
    });
  });

  it("lets a pod apply etcd's log", async function () {
    const { workload, directory } = await deploy(this, 'bitnami', { podSecurity: 'privileged' });
    const run = (words, options) =>
      bed().spawnCli([...words, '--repo', 'repo', ...workload.flags()], { cwd: directory, ...options });
    const shipper = run(['snapshot', 'follow', '--metrics', METRICS]);
    const readCompleteMs = async () => {
      const { stdout } = await bed().laptop(`curl -sf http://${METRICS}/metrics`);
      return Number(/^raft_backup_complete_timestamp_seconds\S* (\S+)$/m.exec(stdout)[1]) * 1000;
    };
    try {
      await waitFor('a snapshot', async () => (await readCompleteMs()) > 0);
      await workload.write(7);
      const writtenAt = Date.now();
      await waitFor('the log', async () => (await readCompleteMs()) > writtenAt);
    } finally {
      await shipper.kill('SIGTERM');
    }
    const { code, stdout, stderr } = await run(['snapshot', 'rehearse', '--shell', '--verbose'], {
      input: READS.etcd,
      env: NO_PROGRAMS,
    }).ended;
    assert.equal(code, 0, stderr);
    assert.match(stderr.replaceAll(/\s+/g, ' '), /applies the log/);
    assert.equal(Number(JSON.parse(stdout).count), workload.keys);
    await bed().removeWorkloads();
  });

  for (const product of ['etcd', 'consul'])
    it(`passes a rehearsal of ${product}, and has left nothing when it ends`, async function () {
      const operator = await deploy(this, product, { podSecurity: 'privileged' });
      const { code, stdout } = await leave(start(operator, '--json', '--check', READS[product]));
      assert.equal(code, 0, stdout);
      assert.match(JSON.parse(stdout).data.isolation.detail, /in the pod raft-inspector-copy-/);
      assert.doesNotMatch(await operator.workload.kubectl('get', 'pods', '--output=name'), /raft-inspector/);
      await bed().removeWorkloads();
    });
});
