import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import { raftBoltdbReader } from '../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { CONSUL_DISKS, layConsulDisk } from '../helpers/consul-disks.ts';
import { consulBinary } from '../helpers/consul-server.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const START_MS = 40_000;
/** Without a network, and ended with this process however that ends. */
const APART = ['-n', 'setpriv', '--pdeathsig', 'KILL', 'sh', '-c', 'ip link set lo up && exec "$0" "$@"'];
const LEADS = 'election won';
const WAITS = 'not part of stable configuration, aborting election';

/** What the server printed until it led, waited for ever, or ended. */
async function startConsul(binary: string, dataDir: string): Promise<{ leads: boolean; printed: string }> {
  const agent = [
    'agent',
    '-server',
    '-bootstrap-expect=1',
    `-data-dir=${dataDir}`,
    '-node=s1',
    '-bind=127.0.0.1',
    '-hcl=disable_update_check = true',
  ];
  const ports = ['-server-port=21445', '-dns-port=-1', '-grpc-port=-1', '-http-port=-1'];
  const quick = ['-hcl', 'performance { raft_multiplier = 1 }'];
  const child = spawn('unshare', [...APART, binary, ...agent, ...ports, ...quick], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let printed = '';
  const ended = new Promise<void>((resolve) => {
    const take = (bytes: Buffer): void => {
      printed += bytes.toString('utf8');
      if (printed.includes(LEADS) || printed.includes(WAITS)) child.kill('SIGKILL');
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.on('close', () => resolve());
  });
  const deadline = setTimeout(() => child.kill('SIGKILL'), START_MS);
  await ended;
  clearTimeout(deadline);
  return { leads: printed.includes(LEADS), printed };
}

describe('live: Consul 1.8.7 starts, or does not, as the reader says', function () {
  this.timeout(START_MS + 20_000);
  let binary = '';
  let top = '';

  before(function () {
    this.timeout(180_000);
    const found = consulBinary();
    if ('missing' in found) return skipWithout(this, found.missing);
    binary = found.binary;
    const noNetwork = programMissing('unshare', '-n', 'true');
    if (noNetwork !== null) skipWithout(this, 'no right to a network of its own (unshare -n)');
  });
  beforeEach(() => void (top = temporaryDirectory('consul-starts-')));
  afterEach(() => fs.rmSync(top, { recursive: true, force: true }));

  for (const disk of CONSUL_DISKS.filter((disk) => disk.starts !== null)) {
    it(disk.name, async () => {
      const directory = layConsulDisk(disk, top);
      const { report } = raftBoltdbReader.read(directory, {});
      const { leads, printed } = await startConsul(binary, directory);
      const tail = printed.slice(-2000);
      assert.equal(leads, report.serverStarts, tail);
      // Newer versions begin the reasons of raft in small letters.
      if (report.serverSays) assert.ok(printed.toLowerCase().includes(report.serverSays.toLowerCase()), tail);
    });
  }
});
