import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { STRANGER } from '../helpers/stranger.ts';
import { useKubernetes, waitFor } from './bed/bed.ts';
import { API_ADDRESS } from './bed/settings.ts';
import { Operator } from './operator.ts';

/** Speaks CONNECT and SOCKS5, and leads every connection to the API server, whose name only it can resolve. */
const PROXY = `
const net = require('node:net');
net.createServer((client) => {
  const join = (answer) => {
    const server = net.connect(443, '${API_ADDRESS}').on('error', () => client.destroy());
    client.write(answer);
    client.pipe(server).pipe(client);
  };
  client.on('error', () => {}).once('data', (first) => {
    if (first[0] !== 5) return join('HTTP/1.1 200 OK\\r\\n\\r\\n');
    client.write(Buffer.of(5, 0));
    client.once('data', () => join(Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0)));
  });
}).listen(3128, '127.0.0.1', () => console.log('listening'));`;

describe('the forwarded ports of pods', function () {
  this.timeout(300_000);
  const bed = useKubernetes();
  let operator: Operator;
  let set = '';
  before(async () => {
    operator = await Operator.deploy(bed(), 'etcd');
    set = `--statefulset ${operator.workload.namespace}/${operator.workload.name}`;
  });
  after(() => bed()?.removeWorkloads());

  it('serve their own user, and no other', async () => {
    const watch = bed().spawnOnLaptop(['sh', '-c', `exec raft-inspector member list --watch ${set}`]);
    try {
      await waitFor('the members', async () => watch.stdout.includes('etcd-2'));
      const ports = (await bed().laptop('ss -ltnH')).stdout.match(/(?<=127\.0\.0\.1:)\d+/g) ?? [];
      assert.equal(ports.length, 3);
      assert.match((await bed().laptop(`curl -s 127.0.0.1:${ports[0]}/version`)).stdout, /etcdserver/);
      const pid = fs.readFileSync(bed().laptopPath('../pid'), 'utf8').trim();
      const served = execFileSync('nsenter', [`--net=/proc/${pid}/ns/net`, ...STRANGER, ...ports], { cwd: '/' });
      assert.equal(served.toString(), '');
    } finally {
      await watch.kill();
    }
  });

  it('carry large values in both directions', async () => {
    const value = crypto.randomBytes(700_000).toString('base64');
    fs.writeFileSync(bed().laptopPath('value'), value);
    const puts = `for n in 1 2 3 4 5 6; do raft-inspector kv put large$n @value ${set} || exit; done`;
    const save = `raft-inspector snapshot save -o large.snap ${set} && raft-inspector snapshot verify large.snap`;
    const { code, stderr } = await bed().laptop(`${puts}; ${save} && raft-inspector kv get large6 ${set} >back`);
    assert.equal(code, 0, stderr);
    assert.ok(fs.readFileSync(bed().laptopPath('back'), 'utf8').includes(value));
  });

  it('go through the proxy of the kubeconfig or of the environment', async () => {
    const proxy = bed().spawnOnLaptop(['node', '-e', PROXY]);
    try {
      await proxy.waitForOutput(/listening/);
      const configuration = JSON.parse(fs.readFileSync(bed().laptopPath('.kube/config'), 'utf8')) as {
        clusters: [{ cluster: object }];
      };
      const [{ cluster }] = configuration.clusters;
      const hidden = { ...cluster, server: 'https://api.invalid', 'tls-server-name': API_ADDRESS };
      const ways = [
        [{ 'proxy-url': 'socks5://127.0.0.1:3128' }, {}],
        [{}, { HTTPS_PROXY: 'http://127.0.0.1:3128', NO_PROXY: '', no_proxy: '' }],
      ] as const;
      for (const [setting, env] of ways) {
        configuration.clusters[0].cluster = { ...hidden, ...setting };
        fs.writeFileSync(bed().laptopPath('proxied'), JSON.stringify(configuration));
        const { code, stdout, stderr } = await bed().laptop(`raft-inspector member list ${set} --kubeconfig proxied`, {
          env,
        });
        assert.equal(code, 0, stdout + stderr);
      }
    } finally {
      await proxy.kill();
    }
  });
});
