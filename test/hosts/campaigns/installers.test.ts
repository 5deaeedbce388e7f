import assert from 'node:assert/strict';
import type { InstallerProcedure } from '../../../src/engine/model/cluster-installer.ts';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { RANCHER_TOKEN, rancherStandIn } from '../bed/products/rancher.ts';
import { writeKeys } from '../run-helpers.ts';

interface Answer<Data> {
  readonly code: number | null;
  readonly data: Data;
  readonly next: string[];
  readonly error?: { readonly rule?: string; readonly message: string; readonly hint: string };
  readonly said: string;
}

/** The laptop has no certificates of the cluster. */
async function ask<Data = RunReport>(bed: Bed, words: string, hosts?: readonly number[]): Promise<Answer<Data>> {
  const args = [...words.split(' '), ...bed.hostFlags(hosts), '--json'];
  const { code, stdout, stderr } = await bed.cli(args, { credentials: false });
  const said = `${stderr}\n${stdout}`;
  assert.ok(!said.includes(RANCHER_TOKEN), said);
  return { ...(JSON.parse(stdout) as Answer<Data>), code, said };
}

/** Runs the printed commands as they are, apart from the check at their end, which needs the last member's vote. */
async function follow(bed: Bed, { data, code, said }: Answer<RunReport>): Promise<void> {
  assert.equal(code, 0, said);
  const steps = [...(data.installer as InstallerProcedure).steps];
  const check = steps.pop()?.command ?? '';
  for (const { command, text } of steps) {
    if (command === null) {
      // The bed has no agents and no controllers.
      assert.match(text, /restart the agent on every other node/);
      continue;
    }
    assert.doesNotMatch(command, /\brm\b/);
    const { code, stdout, stderr } = await bed.laptop(command, { credentials: false });
    assert.equal(code, 0, `${command}\n${stdout}${stderr}`);
  }
  await bed.waitHealthy();
  assert.match((await bed.laptop(check, { credentials: false })).stdout, /^HEALTHY/);
}

for (const name of ['k3s', 'rke2'] as const)
  describe(`a stand-in for ${name}, with a real etcd`, function () {
    this.timeout(300_000);
    const bed = useBed({ product: rancherStandIn(name) });
    const database = `/var/lib/rancher/${name}/server/db`;
    const stop = (n: number) => bed().root(n, name === 'k3s' ? 'systemctl stop k3s' : 'rke2-killall.sh');
    const assertKeys = async (expected: Record<string, string>): Promise<void> => {
      for (const n of bed().members) assert.deepEqual(await bed().readAll(n), expected, bed().name(n));
    };
    let keys: Record<string, string>;
    before(async () => void (keys = await writeKeys(bed(), 'first', 3)));

    it('is examined and saved with the certificates of its hosts', async () => {
      const doctor = await ask(bed(), 'doctor');
      assert.equal(doctor.code, 0, doctor.said);
      const hosts = await ask<{ hosts: { pid: number | null; dataDir: string }[] }>(bed(), 'doctor host');
      for (const { pid, dataDir } of hosts.data.hosts)
        assert.deepEqual([pid !== null, dataDir], [true, `${database}/etcd`], hosts.said);
      const saved = await ask(bed(), 'snapshot save --output first.db');
      assert.equal(saved.code, 0, saved.said);
      const named = await ask(bed(), `member list --from ${bed().installer.service}.service`);
      assert.equal(named.code, 0, named.said);
      const { data, code, said } = await ask(bed(), 'recover run');
      assert.deepEqual([code, data.situation, data.installer?.name], [0, 'healthy', name], said);
    });

    it('refuses every command that would stop or change a server', async () => {
      const { data } = await ask(bed(), 'recover run');
      const member = data.hosts[1]?.member ?? '';
      const execute = `--execute --confirm ${data.confirm}`;
      const plan = await ask(bed(), 'upgrade plan --soak 0s --to 3.5.16 --output restart.yaml');
      assert.equal(plan.code, 0, plan.said);
      const started = () => Promise.all(bed().members.map((n) => bed().root(n, 'pgrep "^(etcd|k3s)"')));
      const before = await started();
      for (const words of [
        `recover run --replace ${name}-2 ${execute}`,
        `recover run --replace ${name}-2 --service-stop true --service-start true ${execute}`,
        `member replace ${member} ${name}-2 ${execute}`,
        `upgrade run restart.yaml ${execute}`,
        `drill run failover ${execute}`,
      ]) {
        const { code, error, said } = await ask(bed(), words);
        assert.deepEqual([code, error?.rule], [4, 'installer-owned'], `${words}\n${said}`);
      }
      assert.deepEqual(await started(), before);
    });

    it('prints the steps that replace the first server, which would found a new cluster', async () => {
      await stop(1);
      await bed().root(1, `rm -r ${database}/etcd`);
      const preview = await waitFor('a leader', async () => {
        const answer = await ask(bed(), 'recover run');
        assert.equal(answer.data.voters.healthy, 2, answer.said);
        return answer;
      });
      await follow(bed(), preview);
      await assertKeys(keys);
    });

    it('chooses the survivor, whether it runs or not, and prints the steps that recover from it', async () => {
      await stop(2);
      keys = { ...keys, ...(await writeKeys(bed(), 'second', 3)) };
      await stop(1);
      await bed().root(1, `rm -r ${database}/etcd/member`);
      await bed().root(2, `rm ${database}/etcd/member/snap/db ${database}/etcd/member/wal/*.wal`);
      const running = await ask(bed(), 'recover run');
      assert.deepEqual([running.data.situation, running.data.source], ['recover', `${name}-3`], running.said);
      assert.equal(running.data.loss.verdict, 'possible');

      // RKE2's script kills etcd, whose log then does not record the commit of the last write.
      await stop(3);
      const stopped = await ask(bed(), 'doctor');
      assert.match(stopped.said, /recover run/);
      const refused = await ask(bed(), `recover run --execute --confirm ${running.data.confirm}`);
      assert.deepEqual([refused.code, refused.error?.rule], [4, 'installer-owned'], refused.said);
      const reset = refused.data.installer?.steps.find(({ command }) => command?.includes('--cluster-reset'));
      assert.equal(reset?.host, `${name}-3`);
      if (name === 'k3s') assert.doesNotMatch(reset.command ?? '', /restore-path/);
      await follow(bed(), await ask(bed(), 'recover run'));
      await assertKeys(keys);
      for (const n of bed().members) await bed().root(n, `ls -d ${database}.before-*/etcd`);
    });

    it('prints the steps that start intact servers', async () => {
      for (const n of bed().members) await stop(n);
      const preview = await ask(bed(), 'recover run');
      assert.equal(preview.data.situation, 'start', preview.said);
      await follow(bed(), preview);
    });

    it('prints the steps that restore a snapshot when all data is lost', async () => {
      for (const n of bed().members) await stop(n).then(() => bed().root(n, `rm -r ${database}`));
      const preview = await ask(bed(), 'recover run --snapshot first.db');
      assert.equal(preview.data.situation, 'restore', preview.said);
      await follow(bed(), preview);
      await assertKeys(Object.fromEntries(Object.entries(keys).filter(([key]) => key.startsWith('first'))));
    });
  });

/** Shows a certificate of the organization in its argument, and asks for one, as the API of Talos does. */
const TLS_PORT = `set -e
cd /tmp
openssl req -x509 -newkey ed25519 -nodes -keyout api.key -out api.crt -subj "/O=$1" -config /dev/null 2>/dev/null
systemctl stop ssh api || true
printf '[Service]\\nExecStart=/usr/bin/openssl s_server -www -port 50000 -cert /tmp/api.crt -key /tmp/api.key -Verify 1\\n' >/etc/systemd/system/api.service
systemctl daemon-reload
systemctl start api
until bash -c ': </dev/tcp/127.0.0.1/50000' 2>/dev/null; do sleep 0.1; done`;

describe('stand-ins for installations that are only named', function () {
  this.timeout(300_000);
  const bed = useBed({ product: rancherStandIn('k3s'), hosts: 1, spares: 2 });
  const errorOn = async (n: number, words = 'recover run') => {
    const { error, said } = await ask(bed(), words, [n]);
    assert.ok(error !== undefined, said);
    return error;
  };

  it('says why a host of k3s has no etcd', async () => {
    await bed().root(2, 'cd /var/lib/rancher/k3s/server; mkdir db; : >db/state.db; : >/etc/rancher/k3s/config.yaml');
    assert.equal((await errorOn(2)).message, 'k3s-2 runs k3s with SQLite instead of etcd');
  });

  it('names OpenShift and its scripts', async () => {
    await bed().root(2, 'mkdir -p /etc/kubernetes/static-pod-resources/etcd-certs');
    for (const words of ['recover run', 'snapshot save --output x.db']) {
      const { rule, message, hint } = await errorOn(2, words);
      assert.equal(rule, 'installer-owned');
      assert.match(message, /OpenShift manages the etcd on k3s-2/);
      assert.match(hint, /recover pick k3s-2:\/var\/lib\/etcd[^]*quorum-restore\.sh[^]*cluster-restore\.sh/);
    }
  });

  it('names Talos by the certificate of its port, and not by the port alone', async () => {
    await bed().root(3, TLS_PORT, 'jenkins');
    assert.match((await errorOn(3)).message, /refuses connections to its ssh port/);
    await bed().root(3, TLS_PORT, 'talos');
    const { message, hint } = await errorOn(3);
    assert.match(message, /k3s-3 runs Talos Linux/);
    assert.match(hint, /talosctl -n k3s-3 bootstrap --recover-from/);
  });
});
