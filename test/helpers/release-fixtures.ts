// Lets releases write their folders in fixtures/releases. See the README there.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { LAPTOP, startBed } from '../hosts/bed/bed.ts';
import { writeKeys } from '../hosts/run-helpers.ts';
import { ROOT } from './cli.ts';
import { releasedBuild } from './released-build.ts';

const PACK = 'find . -type f -size +1M -exec fallocate -d {} \\; && tar -cS --numeric-owner --exclude=lock.mdb';
const DIGESTS = 'find member -type f ! -name "*.tmp" | sort | xargs sha256sum';

/** It runs with a /srv, a network and a host name of its own, so that nothing of this machine gets into the files. */
const SINGLE_COMMANDS = `set -e
bin=$1 member=$2 output=$3
tool() { node "$bin" "$@"; }
recover() {
  tool recover plan "$@" --case "case-$1"
  tool recover apply --case "case-$1" --execute --confirm "$(node -p "require('./case-$1/plan.json').cluster.clusterId")"
}
mount -t tmpfs tmpfs /srv && cd /srv && hostname laptop && ip link set lo up && export HOME=/srv/home
echo '{ clusterId: shop, member: { id: n1 }, dataDir: /srv/engine, listen: "127.0.0.1:7001", insecureLoopback: true,
  machine: kv, initialMembers: [{ id: n1, address: "127.0.0.1:7001" }] }' >n1.yaml
tool node init --config n1.yaml
timeout 120 node "$bin" node start --config n1.yaml --ready-file ready &
for _ in $(seq 60); do [ -e ready ] || sleep 1; done
tool kv put early 1 --endpoint 127.0.0.1:7001
tool snapshot save -o engine.snap --endpoint 127.0.0.1:7001
tool kv put late 2 --endpoint 127.0.0.1:7001
kill $! && wait
recover engine --override quorum-present
mkdir unpacked && tar -xzf "$member" -C unpacked && mv "$(dirname "$(find unpacked -name member)")" etcd
recover etcd --new-cluster-id new
${PACK} case-* engine* etcd* | gzip -9 >"$output"`;

function writeSingleCommands(bin: string, folder: string): void {
  const words = [bin, path.join(ROOT, 'fixtures/corpus/etcd/acked-beyond-commit-34/n1.tar.gz'), `${folder}/apply.tgz`];
  execFileSync('unshare', ['-mnu', 'sh', '-c', SINGLE_COMMANDS, 'sh', ...words], { stdio: 'inherit' });
}

async function writeRun(bin: string, folder: string): Promise<void> {
  const build = path.resolve(bin, '../..');
  fs.chmodSync(build, 0o755);
  const bed = await startBed({
    product: 'etcd',
    customize: (disk, n) => void (n === LAPTOP && disk.share(build, '/opt/released')),
  });
  try {
    await writeKeys(bed, 'before', 3);
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    await bed.stopService(3);
    const readDigests = () => bed.root(3, `cd /var/lib/etcd && ${DIGESTS}`);
    const before = await readDigests();
    const run = ['node', '/opt/released/bin/run.js', 'recover', 'run', ...bed.hostFlags(), '--case', 'case', '--json'];
    const confirmed = ['--execute', '--confirm', JSON.parse(await bed.client(run)).data.confirm];
    await bed.client([...run, ...confirmed]);
    await Promise.all(bed.members.map((n) => bed.stopService(n)));
    const pack = `set -e; cd "$(mktemp -d)"; cp -a "$1" case; cp -a "$2" etcd-3; cat >before.sha256
      rm -rf case/copies case/backups case/report.html; ${PACK} * | gzip -9 >"$3"; rm -r "$PWD"`;
    const places = [bed.laptopPath('case'), bed.path(3, '/var/lib/etcd'), `${folder}/run.tgz`];
    execFileSync('sh', ['-c', pack, 'sh', ...places], { input: before });

    await Promise.all(bed.members.map((n) => bed.startService(n)));
    const undone = await bed.cli(['recover', 'undo', '--case', 'case', '--override', 'data-moved-on', ...confirmed]);
    assert.equal(undone.code, 0, undone.stdout + undone.stderr);
    assert.equal(await readDigests(), before);
  } finally {
    await bed.stop();
  }
}

const [what, ...names] = process.argv.slice(2);
for (const name of names) {
  const built = releasedBuild(name.split('-')[1] as never);
  if ('missing' in built) throw new Error(built.missing);
  const folder = path.join(ROOT, 'fixtures/releases', name);
  fs.mkdirSync(folder, { recursive: true });
  await (what === 'run' ? writeRun : writeSingleCommands)(built.bin, folder);
}
