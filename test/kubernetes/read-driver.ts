// Runs on the laptop: read-driver.ts <namespace>/<name>. It reads the log of the first etcd pod, ends that server after the
// first range, and prints which ranges were taken.
import { execFileSync } from 'node:child_process';
import { listData } from '../../src/engine/sites/data/listing.ts';
import { readRanges } from '../../src/engine/sites/data/read-ranges.ts';
import { openStatefulSet } from '../../src/engine/sites/kubernetes/transport.ts';
import { findServer } from '../../src/engine/sites/platforms.ts';

const BLOCK_BYTES = 32 * 1024;
const [set = ''] = process.argv.slice(2);
const { hosts } = await openStatefulSet(set, {});
const host = hosts[0]!;
// The connections of the tool do not keep a process alive.
const timer = setInterval(() => undefined, 1000);
try {
  const listing = await listData((await findServer(host, {})).data);
  const file = listing.files.find(({ path }) => path.endsWith('.wal'))!;
  // They hold more than the pipes do, so the script is still running when the server ends.
  const ranges = Array.from({ length: 1500 }, (_, at) => ({ file, offset: at * BLOCK_BYTES, bytes: BLOCK_BYTES }));
  const kubectl = ['--namespace', set.split('/')[0]!];
  const taken: number[] = [];
  await readRanges({ ...listing, isCompressed: false }, BLOCK_BYTES, ranges, ({ offset }) => {
    if (taken.push(offset / BLOCK_BYTES) > 1) return;
    execFileSync('kubectl', [...kubectl, 'exec', host.name, '--', '/bin/sh', '-c', 'kill 1'], { encoding: 'utf8' });
    const restarted = '--for=jsonpath={.status.containerStatuses[0].restartCount}=1';
    execFileSync('kubectl', [...kubectl, 'wait', `pod/${host.name}`, restarted, '--timeout=60s'], { encoding: 'utf8' });
  });
  console.log(JSON.stringify({ asked: ranges.length, taken }));
} finally {
  await Promise.all(hosts.map((each) => each.close()));
  clearInterval(timer);
}
