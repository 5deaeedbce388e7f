// status with 20 profiles against one. See docs/benchmark.md for the method.
// Usage: npm run bench:status -- [--profiles 20] [--rounds 3]
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { parseArgs } from 'node:util';
import { startBed } from '../hosts/bed/bed.ts';

const { values } = parseArgs({
  options: { profiles: { type: 'string', default: '20' }, rounds: { type: 'string', default: '3' } },
});
const [many, rounds] = [values.profiles, values.rounds].map(Number);
const median = (all: number[]): number => all.toSorted((a, b) => a - b)[Math.floor(all.length / 2)];

const bed = await startBed({ product: 'etcd', lifeSeconds: 1200 });
try {
  assert.equal((await bed.cli(['snapshot', 'save', ...bed.hostFlags(), '--repo', 'repo'])).code, 0);
  const { ETCDCTL_CACERT: cacert, ETCDCTL_CERT: cert, ETCDCTL_KEY: key } = bed.installer.credentials(bed);
  const ways = {
    endpoints: { endpoint: bed.members.map((n) => bed.endpoint(n)), 'cluster-kind': 'etcd', cacert, cert, key },
    hosts: { host: bed.members.map((n) => bed.name(n)) },
  };
  // Twenty clusters would not share the limit of one sshd on new logins.
  for (const n of bed.members) await bed.root(n, 'echo MaxStartups 200 >>/etc/ssh/sshd_config; systemctl reload ssh');
  await bed.client(['mkdir', '-p', '.config/raft-inspector']);
  console.log(`| profiles name | 1 | ${many} | ratio | memory with ${many} |\n|---|---:|---:|---:|---:|`);
  for (const [title, profile] of Object.entries(ways)) {
    const names = Array.from({ length: many }, (_, n) => `p${n}`);
    const profiles = Object.fromEntries(names.map((name) => [name, { ...profile, repo: '~/repo' }]));
    fs.writeFileSync(bed.laptopPath('.config/raft-inspector/config.yaml'), JSON.stringify({ profiles }, null, 1));
    const measure = async (more: string) => {
      const { stdout, stderr } = await bed.laptop(
        `/usr/bin/time -f '%e %M %U %S' raft-inspector status --json ${more}`,
      );
      const { clusters } = JSON.parse(stdout).data;
      assert.deepEqual(
        clusters.filter(({ health }) => health !== 'healthy'),
        [],
      );
      return stderr.trim().split('\n').at(-1)!.split(' ').map(Number);
    };
    const runs: number[][][] = [];
    for (let round = 0; round < rounds; round++) runs.push([await measure('--profile p0'), await measure('')]);
    const [one, all] = [0, 1].map((at) => median(runs.map((run) => run[at][0])));
    const megabytes = (Math.max(...runs.map((run) => run[1][1])) * 1024) / 1e6;
    console.log(
      `| ${title} | ${one.toFixed(1)} s | ${all.toFixed(1)} s | ${(all / one).toFixed(1)} | ${megabytes.toFixed(0)} MB |`,
    );
  }
} finally {
  await bed.stop();
}
