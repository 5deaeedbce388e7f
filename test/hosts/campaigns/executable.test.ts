// The four jobs, with the commands of the README, as an operator does them who has only the executable. To try the file
// of a release, name it in RAFT_INSPECTOR_EXECUTABLE. Otherwise one is built with the Node of a release.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Context } from 'mocha';
import { ROOT } from '../../helpers/cli.ts';
import { buildExecutable } from '../../helpers/executable.ts';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { findCommand, GUIDE, profileOfReadme } from '../../helpers/manual.ts';
import { MINIO, minioMissing } from '../../helpers/minio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { WITHOUT_AWS } from '../../helpers/without-aws.ts';
import { readEvents } from '../backup-helpers.ts';
import { type Bed, LAPTOP, useBed, waitFor } from '../bed/bed.ts';
import type { Disk } from '../bed/disk.ts';
import { quote } from '../bed/processes.ts';
import { requireSudoPassword } from '../bed/system.ts';
import { firewallMissing } from '../cut-helpers.ts';
import { bedWithReleases, versionIn } from '../releases.ts';
import { writeKeys } from '../run-helpers.ts';
import {
  assertNoPassword,
  assertStoredNowhere,
  PASSWORD,
  PASSWORD_FILE,
  PROMPT,
  Terminal,
  watchProcesses,
  writePasswordFile,
} from '../sudo-helpers.ts';

const BUCKET = {
  ...WITHOUT_AWS,
  AWS_ENDPOINT_URL_S3: 'http://127.0.0.1:9000',
  AWS_ACCESS_KEY_ID: 'tester',
  AWS_SECRET_ACCESS_KEY: 'of-this-bed-only',
};
const MINIO_SETTINGS = {
  MINIO_ROOT_USER: BUCKET.AWS_ACCESS_KEY_ID,
  MINIO_ROOT_PASSWORD: BUCKET.AWS_SECRET_ACCESS_KEY,
  MINIO_UPDATE: 'off',
  MINIO_BROWSER: 'off',
};
const RELEASES = bedWithReleases('etcd');

/** A hook does not get the password from the tool, so this one reads the file, and skips its byte order mark. */
const INSTALL = `tail -c +4 ${quote(PASSWORD_FILE)} | ssh "$RAFT_INSPECTOR_HOST" "sudo -S -p '' install-release"`;

function customize(disk: Disk, n: number): void {
  RELEASES.customize?.(disk, n);
  if (n !== LAPTOP) return requireSudoPassword(disk, PASSWORD);
  const own = { mode: 0o755, owner: 'sre' };
  const spares = [1, 2, 3].map((at) => `Host spare-${at}\nHostName etcd-${at + 3}\n`);
  disk.write('/home/sre/.ssh/config', `${spares.join('')}Host *\nUser ops\n`, { owner: 'sre' });
  disk.write('/home/sre/install.sh', `#!/bin/sh -e\n${INSTALL}\n`, own);
  disk.write(
    '/home/sre/application-works.sh',
    '#!/bin/sh -e\nenv >check.env\netcdctl get /config/-1 | grep value\n',
    own,
  );
  for (const name of ['/srv/minio', '/srv/minio/backups']) disk.mkdir(name, own);
  // A rehearsal applies the log with the version that wrote it.
  disk.link('/usr/bin/etcd', '/opt/old/etcd');
  disk.share(etcdBinaries('3.4'), '/opt/old');
  disk.share(MINIO, '/usr/local/bin/minio');
  writePasswordFile(disk);
}

function inReadme(words: string): string {
  return findCommand(GUIDE.readme, new RegExp(`^raft-inspector ${words}`)).line;
}

describe('the executable on a laptop without Node, and hosts whose sudo wants a password', function () {
  this.timeout(600_000);
  let directory: string | undefined;
  before(function (this: Context) {
    skipWithout(this, firewallMissing() ?? minioMissing());
  });
  const theBed = useBed({ ...RELEASES, spares: 3, customize, executable: findOrBuild });
  after(() => directory === undefined || fs.rmSync(directory, { recursive: true, force: true }));

  function findOrBuild(): string {
    const named = process.env['RAFT_INSPECTOR_EXECUTABLE'];
    if (named) return path.resolve(named);
    directory = temporaryDirectory('raft-inspector-executable-');
    return buildExecutable(path.join(directory, 'raft-inspector'));
  }

  let bed: Bed;
  let keys: Record<string, string>;
  let endWatching: () => void;
  before(async () => {
    bed = theBed();
    endWatching = watchProcesses(bed);
    const minio = ['minio', 'server', '--quiet', '--address', '127.0.0.1:9000', '/srv/minio'];
    bed.spawnOnLaptop(minio, { env: MINIO_SETTINGS });
    await waitFor('MinIO', () => bed.client(['curl', '-fs', `${BUCKET.AWS_ENDPOINT_URL_S3}/minio/health/cluster`]));
    keys = await writeKeys(bed, '/config/', 1);
  });

  /** Types a line and the password on a terminal, says yes to `question`, and returns the screen. */
  async function type(line: string, exit = 0, question?: RegExp): Promise<string> {
    const terminal = await new Terminal(bed, line, { env: BUCKET }).answer(PROMPT, `${PASSWORD}\r`);
    if (question !== undefined) await terminal.answer(question, 'y\r');
    const { code, stdout } = await terminal.end();
    if (process.env['RAFT_INSPECTOR_SCENARIO_LOG']) console.log(`$ ${line}\n${stdout}`);
    assert.equal(code, exit, `$ ${line}\n${stdout}`);
    return stdout;
  }

  /** The first command has to show the preview. */
  async function previewAndExecute(line: string, question?: RegExp): Promise<string> {
    const preview = await type(line);
    const [, next] = /^Next: (.* --execute.*)$/m.exec(preview) ?? assert.fail(preview);
    return type(next!, 0, question);
  }

  it('has neither Node nor the work tree', async () => {
    assert.equal((await bed.laptop('for name in node nodejs npm; do command -v $name; done')).stdout, '');
    assert.equal(fs.existsSync(bed.path(LAPTOP, ROOT)), false);
  });

  it('protects', async () => {
    const printed = await bed.client(['sh', '-c', `exec 2>&1; ${findCommand(GUIDE.readme, /age-keygen/).line}`]);
    await bed.laptop('cat > .config/raft-inspector/config.yaml', { input: profileOfReadme('etcd', printed) });
    const password = `--sudo-password-file ${quote(PASSWORD_FILE)}`;
    const line = `exec ${inReadme('snapshot follow')} ${password}`;
    const shipper = bed.spawnOnLaptop(['sh', '-c', line], { credentials: false, env: BUCKET });
    try {
      await shipper.waitForOutput(/"event":"snapshot"/);
      keys = { ...keys, ...(await writeKeys(bed, 'after-the-snapshot', 1)) };
      await shipper.waitForOutput(/"event":"rehearsed"/);
      const judged = await bed.laptop(`${inReadme('status')} ${password}`, { credentials: false, env: BUCKET });
      assert.equal(judged.code, 0, judged.stdout + judged.stderr);
      assert.match(judged.stdout, /etcd +healthy +1 +protected/);
    } catch (cause) {
      throw new Error(shipper.stdout + shipper.stderr, { cause });
    } finally {
      await shipper.kill('SIGTERM');
    }
    assertNoPassword(shipper.stdout + shipper.stderr);
    assert.deepEqual(
      readEvents(shipper).filter(({ event }) => event === 'problem'),
      [],
    );
  });

  it('puts deleted keys back', async () => {
    await bed.client(['etcdctl', '--endpoints', bed.endpoint(1), 'del', '--prefix', '/config/']);
    await previewAndExecute(findCommand(GUIDE.getDataBack, /kv restore.*--source etcd-1:/).line);
    assert.deepEqual(await bed.readAll(2), keys);
  });

  it('drills', async () => {
    await previewAndExecute(inReadme('drill run restore'));
    assert.doesNotMatch(fs.readFileSync(bed.laptopPath('check.env'), 'utf8'), /sudo/i);
    assert.ok(fs.readdirSync(bed.laptopPath('2027-q1')).some((name) => name.endsWith('.html')));
  });

  it('recovers', async () => {
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    assert.match(await type(inReadme('doctor --host'), 3), /raft-inspector recover run --host /);
    await previewAndExecute(inReadme('recover run'));
    await bed.waitHealthy();
    for (const n of bed.members) assert.deepEqual(await bed.readAll(n), keys);
  });

  it('upgrades', async () => {
    const version = await versionIn(bed, 'new');
    const line = inReadme('upgrade run').replace(/--to \S+/, `--to ${version}`);
    await previewAndExecute(`${line} --soak 3s`, /the last member\?/);
    await bed.waitHealthy();
    for (const n of bed.members) {
      const status = await bed.client(['etcdctl', '--endpoints', bed.endpoint(n), 'endpoint', 'status']);
      assert.ok(status.includes(` ${version},`), status);
      assert.deepEqual(await bed.readAll(n), keys);
    }
  });

  it('has left the password in no process list and no file', async () => {
    endWatching();
    await assertStoredNowhere(bed);
  });
});
