import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed } from '../bed/bed.ts';
import { recover } from '../recover-product.ts';

const MACHINE = `export default () => ({
  name: 'counter',
  count: 0,
  apply() { return Uint8Array.of(++this.count); },
  query() { return Uint8Array.of(this.count); },
  snapshotStream() { return { chunks: [Uint8Array.of(this.count)] }; },
  async restoreStream(source) { [this.count] = await source.read(1); },
});`;
/** It does not handle SIGTERM, so it leaves its lock behind like a member that crashed. */
const SERVICE = `import { initMember, startMember } from '/opt/raft-inspector/dist/engine/library/index.js';
import create from './machine.mjs';
const options = { config: '/etc/raft-member/member.yaml', machine: create(), log: console.log };
await (process.argv[2] === 'init' ? initMember : startMember)(options);`;
/** As on a service's host, the configuration names no machine. */
const INSTALL = String.raw`set -e
cd /etc/raft-member
printf %s "$1" >machine.mjs
printf %s "$2" >service.mjs
node -e 'fs.writeFileSync("member.yaml", fs.readFileSync("member.yaml", "utf8").replace("machine: kv", "snapshot: {entries: 10}"))'
printf '[Service]\nUser=raft\nExecStart=/usr/local/bin/node /etc/raft-member/service.mjs\n' >/etc/systemd/system/raft-member.service
systemctl daemon-reload
rm -rf /var/lib/raft-member/data/*
setpriv --reuid raft --regid raft --init-groups node service.mjs init`;
const FLAGS = [
  ['--from', '/etc/raft-member/member.yaml'],
  ['--service-stop', 'systemctl stop raft-member'],
  ['--service-start', 'systemctl start raft-member'],
  ['--machine-module', 'machine.mjs'],
].flat();

describe('recover run on three hosts of a service with its own state machine', function () {
  this.timeout(200_000);
  const bed = useBed({ product: 'native' });

  it('rehearses with the module, and brings every host back with every write', async () => {
    const onAll = (act: (n: number) => Promise<unknown>) => Promise.all(bed().members.map(act));
    const client = `${import.meta.dirname}/../bed/products/native-client.mjs`;
    const increment = async (): Promise<unknown> =>
      JSON.parse(await bed().client(['node', client, bed().endpoint(3), 'propose'], { input: '+' }));
    await onAll((n) => bed().stopService(n));
    await onAll((n) =>
      bed()
        .root(n, INSTALL, MACHINE, SERVICE)
        .then(() => bed().startService(n)),
    );
    await bed().waitHealthy();
    for (let n = 0; n < 4; n++) await increment();
    await bed().waitHealthy();
    for (const n of [1, 2]) await bed().root(n, 'systemctl stop raft-member; rm -rf /var/lib/raft-member/data/*');
    fs.writeFileSync(bed().laptopPath('machine.mjs'), MACHINE);
    await recover(bed(), 'recover', ...FLAGS, '--case', 'case');
    assert.match(fs.readFileSync(bed().laptopPath('case/rehearsal.json'), 'utf8'), /no command of the service/);
    await bed().waitHealthy();
    assert.deepEqual(await increment(), [5]);
  });
});
