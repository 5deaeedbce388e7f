// A copy on a host, for a laptop that has no server's program.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { skipWithout } from '../helpers/skip-without.ts';
import { METRICS, readCompleteMs } from './backup-helpers.ts';
import { LAPTOP, useBed, waitFor } from './bed/bed.ts';
import { callApi } from './bed/products/hashicorp.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { firewallMissing } from './cut-helpers.ts';
import { backUpWithLease, countAttempts } from './outside-backend.ts';

const MARKER = `lost-${randomBytes(6).toString('hex')}`;
const UNSEAL = `curl -sf -X PUT -d "{\\"key\\": \\"$(cat ${UNSEAL_KEY_FILE})\\"}" "$VAULT_ADDR/v1/sys/unseal"`;
const READS = {
  vault: `curl -sf -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/secret/${MARKER}"`,
  nomad: `curl -sf "$NOMAD_ADDR/v1/var/${MARKER}"`,
  consul: `curl -sf "$CONSUL_HTTP_ADDR/v1/kv/${MARKER}?raw"`,
  etcd: `etcdctl get ${MARKER}`,
};

function useCopies(product) {
  const customize = (disk, n) => n === LAPTOP && disk.removePrograms([product]);
  const bed = useBed({ product, customize });
  const unseal = product === 'vault' ? ['--unseal-command', UNSEAL] : [];
  const words = (flags = bed().hostFlags()) => ['snapshot', 'rehearse', 'backup.snap', ...unseal, ...flags];
  const listCopies = async (n) => (await bed().tryRoot(n, 'pgrep -x backup-copy')).stdout.split('\n').filter(Boolean);
  return {
    bed,
    words,
    listCopies,
    save: async () => {
      const { code, stderr } = await bed().cli(['snapshot', 'save', ...bed().hostFlags(), '-o', 'backup.snap']);
      assert.equal(code, 0, stderr);
    },
    /** Resolves once a shell has read the key, and waits for more input. */
    open: async (flags) => {
      const shell = bed().spawnCli([...words(flags), '--shell'], { input: null });
      shell.child.stdin.write(`${READS[product]}\n`);
      await shell.waitForOutput(/swordfish/);
      const [, n] = /\son\s\w+-(\d)/.exec(shell.stderr) ?? assert.fail(shell.stderr);
      return { shell, n: Number(n) };
    },
    /** No mount of a copy is left, and no process that could hold one. */
    awaitGone: async (n, withinMs = 10_000) => {
      const holders = 'grep -ls "^copy /tmp " /proc/[0-9]*/mounts';
      await waitFor('the end of the copy', async () => (await bed().tryRoot(n, holders)).stdout === '', withinMs);
      assert.deepEqual(await listCopies(n), []);
    },
  };
}

describe('a copy of Vault on a host', function () {
  this.timeout(300_000);
  before(function () {
    skipWithout(this, firewallMissing());
  });
  const { bed, words, save, open, awaitGone, listCopies } = useCopies('vault');
  let readPackets;

  before(async () => {
    await bed().put(MARKER, 'swordfish');
    await callApi(bed(), 1, 'sys/audit/file', { type: 'file', options: { file_path: '/opt/vault/data/audit.log' } });
    readPackets = await backUpWithLease(bed(), save);
    await bed().put(MARKER, 'overwritten');
  });

  it('serves a lost secret from a standby, reaches nothing, and is not taken for a server of the host', async () => {
    const { shell, n } = await open();
    assert.equal((await callApi(bed(), n, 'sys/leader')).is_self, false);
    await waitFor('the copy to try to revoke its lease', async () => (await countAttempts(bed(), n)) > 0);
    shell.child.stdin.write(`for n in $(seq 40); do ${READS.vault} & done | grep -o swordfish | wc -l\n`);
    await shell.waitForOutput(/^40$/m);
    const countProcesses = async () =>
      Number(await bed().root(n, 'pgrep -c --ns "$(pgrep -x backup-copy)" --nslist pid'));
    await waitFor('the processes of closed connections to end', async () => (await countProcesses()) < 15, 10_000);
    const listed = await bed().cli(['member', 'list', ...bed().hostFlags()]);
    assert.equal(listed.code, 0, listed.stderr);
    assert.doesNotMatch(listed.stderr, /WARNING/);
    shell.child.stdin.end();
    assert.equal((await shell.ended).code, 0, shell.stderr);
    assert.deepEqual(await listCopies(n), []);
    assert.equal(await readPackets(), 0);
    assert.equal((await bed().readAll(1))[MARKER], 'overwritten');
  });

  it('ends with a tool that is killed, and has no file on any disk of the host', async () => {
    const before = await bed().findText(2, MARKER);
    const { shell } = await open(bed().hostFlags([2]));
    assert.deepEqual(await bed().findText(2, MARKER), before);
    await shell.kill();
    shell.child.stdin.end();
    await awaitGone(2);
    await waitFor('the files on the laptop to go', async () => (await bed().laptop('ls -d /tmp/raft-*')).code !== 0);
  });

  it('says that it is lost when its connection ends', async () => {
    const { shell, n } = await open();
    await bed().dropSsh(n);
    await shell.waitForOutput(/The copy has ended: the copy on vault-\d was lost/);
    shell.child.stdin.end();
    await shell.ended;
    await awaitGone(n);
  });

  it('ends by itself when the laptop falls silent', async () => {
    const { shell, n } = await open();
    await bed().cut(n, { from: 'laptop' });
    await awaitGone(n, 45_000).finally(() => bed().reconnect(n));
    shell.child.stdin.end();
    await shell.ended;
  });

  it('passes over a host that is short of memory, and is refused if all are', async () => {
    const setAvailable = (n, kib) =>
      bed().root(n, 'printf "MemTotal: 2000000 kB\\nMemAvailable: %s kB\\n" "$1" >/run/meminfo', String(kib));
    for (const n of [1, 2, 3]) {
      await setAvailable(n, n === 1 ? 1_500_000 : 300_000);
      await bed().root(n, 'mount --bind /run/meminfo /proc/meminfo');
    }
    try {
      const refused = await bed().cli([...words(bed().hostFlags([2, 3])), '--shell']);
      assert.equal(refused.code, 4, refused.stderr);
      assert.match(refused.stderr.replaceAll(/\s+/g, ' '), /no-space.*vault-2 has 307 MB of memory available/);
      const { shell, n } = await open();
      assert.equal(n, 1);
      // The host's own server then needs the memory.
      await setAvailable(1, 100_000);
      await shell.waitForOutput(/the host was running out of memory/, 10_000);
      shell.child.stdin.end();
      await shell.ended;
      await awaitGone(1);
    } finally {
      await Promise.all([1, 2, 3].map((n) => bed().tryRoot(n, 'umount /proc/meminfo')));
    }
  });

  it('is removed after a wrong key, and is not started without a named host', async () => {
    const wrong = words(bed().hostFlags([3])).map((word) => word.replace(/\$\(cat .*\)/, 'ab'.repeat(32)));
    const sealed = await bed().cli([...wrong, '--shell']);
    assert.equal(sealed.code, 4, sealed.stderr);
    assert.match(sealed.stderr, /copy-sealed/);
    await awaitGone(3, 0);
    const nowhere = await bed().cli([...words([]), '--shell']);
    assert.equal(nowhere.code, 4, nowhere.stderr);
    assert.match(nowhere.stderr, /no-copy[^]*--host/);
  });

  it('runs on a host without ip', async () => {
    const ip = '"$(readlink -f "$(command -v ip)")"';
    const file = (await bed().root(3, `echo ${ip}; mount --bind /bin/false ${ip}`)).trim();
    try {
      const { shell } = await open(bed().hostFlags([3]));
      shell.child.stdin.end();
      assert.equal((await shell.ended).code, 0, shell.stderr);
    } finally {
      await bed().root(3, 'umount "$1"', file);
    }
  });

  it('serves a whole rehearsal too', async () => {
    const { code, stdout } = await bed().cli([...words(), '--json']);
    assert.equal(code, 0, stdout);
    assert.match(JSON.parse(stdout).data.isolation.detail, /^the server ran on vault-\d, in a network namespace/);
    assert.equal(await readPackets(), 0);
  });
});

for (const product of ['nomad', 'consul', 'etcd'])
  describe(`a copy of ${product} on a host`, function () {
    this.timeout(300_000);
    const { bed, words, save, open, awaitGone } = useCopies(product);

    it('serves an overwritten value, and passes a rehearsal', async () => {
      await bed().put(MARKER, 'swordfish');
      await save();
      await bed().put(MARKER, 'overwritten');
      const { shell, n } = await open();
      shell.child.stdin.end();
      assert.equal((await shell.ended).code, 0, shell.stderr);
      await awaitGone(n, 0);
      const { code, stdout } = await bed().cli([...words(), '--json']);
      assert.equal(code, 0, stdout);
      await bed().waitHealthy();
    });

    it('serves what only the log of a repository holds', async () => {
      const repo = ['--repo', 'repo', ...bed().hostFlags()];
      const shipper = bed().spawnCli(['snapshot', 'follow', ...repo, '--metrics', METRICS]);
      try {
        await waitFor('a snapshot', async () => (await readCompleteMs(bed())) > 0);
        await bed().put(MARKER, 'shipped');
        const writtenAt = Date.now();
        await waitFor('the log', async () => (await readCompleteMs(bed())) > writtenAt);
      } finally {
        await shipper.kill('SIGTERM');
      }
      const { code, stdout, stderr } = await bed().cli(['snapshot', 'rehearse', '--shell', ...repo], {
        input: READS[product],
      });
      assert.equal(code, 0, stderr);
      assert.match(stdout, /shipped/);
      for (const n of bed().members) await awaitGone(n, 0);
    });
  });
