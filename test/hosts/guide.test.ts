// The chapters of the manual, typed on the laptop of one bed. UPDATE_GOLDEN=1 writes their screens.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';
import { drawTerminal } from '../helpers/terminal-picture.ts';
import { findCommand, GUIDE, profileOfReadme, Reader, readPage } from '../helpers/manual.ts';
import { LAPTOP, type Result, useBed, waitFor } from './bed/bed.ts';
import type { Running } from './bed/processes.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { installTool } from './bed/system.ts';

/** The checkout may be below /tmp, which the unit does not see. */
const TOOL = '/opt/raft-inspector';
const KEYS = { '/config/database': 'db-1', '/config/limit': '100' };
const FROM_A_HOST = /kv restore.*--source etcd-1:/;

/** The picture of the README has the diagnosis and the steps, without the lines that explain them. */
function writePicture(diagnosis: string, recovery: string): void {
  const keep = (screen: string, lines: RegExp): string => screen.match(lines)?.join('') ?? '';
  const picture = drawTerminal('doctor finds a lost majority, and recover run brings three voters back', [
    {
      line: findCommand(GUIDE.readme, /doctor --host/).line,
      output: keep(diagnosis, /^UNHEALTHY.*\n|^ {2}Diagnosis.*\n(?: {15}.*\n)*/gm),
    },
    {
      line: findCommand(GUIDE.recover, /recover run --host.*--execute/).line,
      output: keep(
        recovery,
        /^ .* (?:backup|rehearse|apply|start|verify|join) +[\d.]+ m?s .*\n|^(?:DONE| {2}To undo).*\n|^ {2}Loss.*\n.*\n/gm,
      ),
    },
  ]);
  fs.writeFileSync(path.join(ROOT, 'docs/images/recovery.svg'), picture);
}

describe('the guide, on three hosts with etcd', function () {
  this.timeout(600_000);
  before(ensureBuilt);
  const bed = useBed({
    product: 'etcd',
    spares: 3,
    customize: (disk, n) => (n === 1 ? installTool(disk, TOOL) : undefined),
  });
  // The guide says that the laptop needs no certificates.
  const onLaptop = (script: string): Promise<Result> => bed().laptop(script, { credentials: false });
  const reader = new Reader(onLaptop);
  const remove = (prefix: string): Promise<string> =>
    bed().client(['etcdctl', '--endpoints', bed().endpoint(1), 'del', '--prefix', prefix]);

  async function assertWhole(): Promise<void> {
    await bed().waitHealthy();
    for (const n of bed().members) assert.deepEqual(await bed().readAll(n), KEYS);
  }

  before(async () => {
    for (const [key, value] of Object.entries(KEYS)) await bed().put(key, value);
  });

  it('names a cluster by its hosts and by a profile', async () => {
    await reader.type(GUIDE.install, /^raft-inspector version/);
    await reader.type(GUIDE.install, /member list --host/);
    const input = /```yaml\n([^`]*)/.exec(readPage(GUIDE.install))![1]!;
    await bed().laptop('mkdir -p .config/raft-inspector && cat > .config/raft-inspector/config.yaml', { input });
    assert.match(await reader.type(GUIDE.diagnose, /--format prom --profile/), /^# TYPE /m);
  });

  it('finds a fault, and repairs it with the printed commands', async () => {
    await bed().stopService(3);
    await bed().root(3, 'chown root: /var/lib/etcd/member/snap/db');
    const screen = await reader.type(GUIDE.diagnose, /doctor --host/, { exits: 3 });
    const [repair = '', preview = ''] = /^Next: (.*)\n +(.*)/m.exec(screen)!.slice(1);
    const shown = await onLaptop(`${repair} && ${preview} 2>&1`);
    assert.equal(shown.code, 0, shown.stdout + shown.stderr);
    assert.equal((await onLaptop(/^Next: (.*)/m.exec(shown.stdout)![1]!)).code, 0);
    await assertWhole();
    await reader.type(GUIDE.diagnose, /doctor --log/, { exits: 3 });
  });

  it('recovers from the loss of two hosts', async () => {
    // The example begins without an earlier case.
    await onLaptop('rm -rf case-*');
    // A restart makes etcd store its commit index, so that the example has no entries in doubt.
    await bed().restart(3);
    await bed().readAll(3);
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    const diagnosis = await reader.type(GUIDE.readme, /doctor --host/, { exits: 3 });
    await reader.type(GUIDE.readme, /recover run --host/);
    await reader.type(GUIDE.recover, /recover run --host/);
    const done = await reader.type(GUIDE.recover, /recover run --host.*--execute/);
    if (process.env['UPDATE_GOLDEN'] === '1') writePicture(diagnosis, done);
    await assertWhole();
    assert.match((await onLaptop(/To undo +(.*)/.exec(done)![1]!)).stdout, /^PREVIEW +undo/);
    assert.match(await reader.type(GUIDE.recover, /recover report/), /(?<!NOT |PARTLY )RECOVERED/);
  });

  it('saves, verifies and rehearses a snapshot', async () => {
    for (const command of [/snapshot save.*--host/, /snapshot verify/, /snapshot rehearse/])
      await reader.type(GUIDE.backUp, command);
  });

  it('ships the log from a host', async () => {
    const shell = (script: string): Promise<Result> => bed().tryRoot(1, script);
    const shipper = bed().spawn(1, 'root', [
      'sh',
      '-c',
      `exec ${findCommand(GUIDE.backUp, /snapshot follow \/var/).line}`,
    ]);
    try {
      await waitFor('a segment of the log', async () => {
        assert.ok(!shipper.hasEnded, shipper.stdout + shipper.stderr);
        await remove('/absent/'); // adds an entry to the log
        return (await shell('find /mnt/backups/etcd -type f -path "*/log/*"')).stdout !== '';
      });
    } finally {
      await shipper.killGroup('SIGTERM');
      await shell(
        'mkdir -p /mnt/earlier && mv /mnt/backups/etcd ~root/.local/state/raft-inspector/repositories /mnt/earlier',
      );
    }
  });

  // A member stands in for the backup host, and a directory for the bucket.
  it('protects the cluster with the systemd unit, also after a restart of it', async () => {
    const shell = (script: string): Promise<Result> => bed().tryRoot(1, `cd ${TOOL}; ${script}`);
    const keys = (await onLaptop('tar -c .ssh | base64')).stdout;
    await bed().root(1, `mkdir -p ~root && echo '${keys}' | base64 -d | tar -x --no-same-owner -C ~root`);
    const [recipient] = /age1\w+/.exec(await reader.type(GUIDE.backUp, /age-keygen -o \/etc/, { shell }))!;
    const [, profile = '', variables = ''] = /```yaml\n([^`]*)[^]*?```ini\n([^`]*)/.exec(readPage(GUIDE.backUp))!;
    const own = profile.replace('age1...', recipient).replace('s3://', '/mnt/');
    await bed().root(
      1,
      'mkdir -p ~/.config/raft-inspector; printf %s "$1" > ~/.config/raft-inspector/config.yaml',
      own,
    );
    await bed().root(1, 'printf %s "$1" > /etc/raft-inspector/environment', variables);
    const ask = (): Promise<Result> => shell('raft-inspector doctor --repo /mnt/backups/etcd');
    const isProtected = async (): Promise<boolean> => {
      const { stdout } = await ask();
      assert.match(stdout, /^PROTECTED/, stdout + (await shell('journalctl -u raft-protect@etcd')).stdout);
      return true;
    };
    try {
      await reader.type(GUIDE.backUp, /systemctl enable/, { shell });
      await waitFor('a proven restore', isProtected, 120_000, 2000);
      await bed().root(1, 'systemctl restart raft-protect@etcd');
      await waitFor('the restarted shipper', isProtected, 120_000, 2000);
      await reader.type(GUIDE.backUp, /doctor --repo/, { shell });
    } finally {
      await shell('systemctl disable --now raft-protect@etcd');
    }
    assert.match((await ask()).stdout, /^UNPROTECTED[^]*no\s+shipper\s+is\s+running/);
  });

  it('puts deleted keys back', async () => {
    await remove('/config/');
    assert.deepEqual(await bed().readAll(1), {});
    assert.match(await reader.type(GUIDE.getDataBack, FROM_A_HOST), /\/config\/database/);
    for (const command of [/sudo tar/, /inspect history/]) await reader.type(GUIDE.getDataBack, command);
    await reader.typeNext(await reader.type(GUIDE.getDataBack, /kv restore.*copy/));
    await reader.type(GUIDE.getDataBack, /restore.*--replay/);
    await assertWhole();
  });

  it('names a key that was written again after the delete, and does not offer the undo as the next step', async () => {
    await remove('/config/');
    await bed().put('/config/limit', '200');
    try {
      const { stdout } = await onLaptop(`${findCommand(GUIDE.getDataBack, FROM_A_HOST).line} --execute 2>&1`);
      assert.match(stdout, /newer +1 key [^/]*\/config\/limit/);
      assert.doesNotMatch(stdout, /^Next:/m);
      assert.match((await onLaptop(/to undo +(.*)/.exec(stdout)![1]!)).stdout, /^PREVIEW +1 of 1 key/);
      assert.deepEqual(await bed().readAll(1), { ...KEYS, '/config/limit': '200' });
    } finally {
      await bed().put('/config/limit', KEYS['/config/limit']);
    }
  });

  it('restarts one member at a time, and previews a replacement', async () => {
    for (const command of [/upgrade plan/, /upgrade run upgrade-/, /member wait/, /member replace etcd-2 etcd-2/])
      await reader.type(GUIDE.upgrade, command);
    await assertWhole();
  });

  it('restores the backup onto spares', async () => {
    await bed().root(LAPTOP, 'mkdir -p /mnt/backups && chmod 777 /mnt/backups');
    const input = '#!/bin/sh\netcdctl get /config/limit | grep -qx 100\n';
    await bed().laptop('cat > application-works.sh && chmod +x application-works.sh', { input });
    const shipper = bed().spawnCli(['snapshot', 'follow', ...bed().hostFlags(), '--repo', '/mnt/backups/etcd']);
    try {
      await shipper.waitForOutput(/"snapshot"/);
      await reader.typeNext(await reader.type(GUIDE.drill, /drill run restore/));
    } finally {
      await shipper.kill('SIGTERM');
    }
    assert.ok(fs.existsSync(bed().laptopPath('2027-q1/report.html')));
    await reader.type(GUIDE.drill, /drill history --repo.*--due/);
    await reader.type(GUIDE.drill, /drill history.*\.html/);
  });

  it('drills the loss of the majority', async () => {
    await reader.typeNext(await reader.type(GUIDE.drill, /drill run quorum.*--host/));
    assert.ok(fs.existsSync(bed().laptopPath('results/report.html')));
    await assertWhole();
  });

  it('has produced every screen, except those of kubernetes/campaigns/guide and live/status', () => {
    assert.deepEqual(
      reader.listUnchecked(Object.values(GUIDE)).filter((line) => !/--statefulset|raft-inspector status$/.test(line)),
      [],
    );
  });
});

// A directory stands in for the bucket, and a file for the password manager.
describe('the README, on three hosts with Vault', function () {
  this.timeout(400_000);
  before(ensureBuilt);
  const bed = useBed({ product: 'vault' });
  const asUser = () => ({ credentials: false, env: { VAULT_TOKEN: bed().secret('token') } });
  const onLaptop = (script: string): Promise<Result> => bed().laptop(script, asUser());
  const reader = new Reader(onLaptop);
  const SECRETS = { 'shop/db': 'hunter2' };
  let shipper: Running | undefined;
  after(() => shipper?.kill('SIGTERM'));

  it('protects the cluster, and status says so', async () => {
    await bed().put('shop/db', SECRETS['shop/db']);
    const input = profileOfReadme('vault', await reader.type(GUIDE.readme, /age-keygen/))
      .replace('s3://', '~/')
      .replace(/pass show \S+/, `cat ${UNSEAL_KEY_FILE}`);
    await bed().laptop('cat > .config/raft-inspector/config.yaml', { input });
    const { line } = findCommand(GUIDE.readme, /snapshot follow.*vault/);
    shipper = bed().spawnOnLaptop(['sh', '-c', `exec ${line}`], asUser());
    await shipper.waitForOutput(/"event":"rehearsed"/);
    assert.match(await reader.type(GUIDE.readme, /status$/), /vault +healthy +1 +protected/);
  });

  it('brings a secret back', async () => {
    const beforeLoss = new Date().toISOString();
    await bed().client(['vault', 'kv', 'delete', `-address=${bed().endpoint(1)}`, 'secret/shop/db']);
    assert.deepEqual(await bed().readAll(1), {});
    await waitFor('a backup that reaches past that time', async () => {
      const { stdout } = await onLaptop('raft-inspector snapshot list --profile vault --json');
      return Date.parse(JSON.parse(stdout).data.protection.completeAt) > Date.parse(beforeLoss);
    });
    const line = findCommand(GUIDE.readme, /kv restore/).line.replace('10min ago', beforeLoss);
    await reader.typeNext((await onLaptop(`${line} 2>&1`)).stdout);
    assert.deepEqual(await bed().readAll(1), SECRETS);
  });

  it('recovers from the loss of two hosts with the profile', async () => {
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    const line = findCommand(GUIDE.readme, /recover run/).line.replace(/--host \S+/, '--profile vault');
    await reader.typeNext((await onLaptop(`${line} 2>&1`)).stdout);
    await bed().waitHealthy();
    assert.deepEqual(await bed().readAll(1), SECRETS);
  });
});
