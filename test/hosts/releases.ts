// Releases that an operator's script installs on the hosts of a bed. A bad one is the real server behind a wrapper.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { UpgradeReport } from '../../src/engine/workflows/upgrade/upgrade-report.ts';
import { etcdBinaries } from '../helpers/etcd-binaries.ts';
import { hashicorpBinary, olderBinary } from '../helpers/hashicorp-servers.ts';
import { readLedger, startClient } from './backup-helpers.ts';
import { type Bed, type BedOptions, LAPTOP, waitFor } from './bed/bed.ts';
import { INSTALLERS } from './bed/products/index.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';

export type Upgradable = 'etcd' | 'consul' | 'nomad' | 'vault';

export const FLAWS = [
  'does not start',
  'crashes later',
  'listens in the wrong place',
  'fails the check',
  'hangs',
] as const;
export type Flaw = (typeof FLAWS)[number];

/** What the tool has to say about each of them. */
export const REASONS: Readonly<Record<Flaw, RegExp>> = {
  'does not start': /the release is broken/,
  'crashes later': /ended or restarted by itself/,
  'listens in the wrong place': /no longer takes clients|nothing listens at|only on loopback/,
  'fails the check': /smoke-test\.sh/,
  hangs: /within|in time|did not|does not serve/,
};

const VAULT_SETTINGS = '/etc/vault.d/vault.hcl';

/** Vault takes its listener from its settings alone, which the installation changes. */
const ON_LOOPBACK: Readonly<Record<Upgradable, string>> = {
  etcd: 'export ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379',
  consul: 'set -- "$@" -client=127.0.0.1',
  nomad: `echo 'addresses { http = "127.0.0.1" }' >/tmp/loopback.hcl; set -- "$@" -config /tmp/loopback.hcl`,
  vault: ':',
};

/** The directories of the old and the new program. Consul is only restarted. */
function releasesOf(product: Upgradable): { old: string; new: string } | { missing: string } {
  if (product === 'etcd') return { old: etcdBinaries('3.4'), new: etcdBinaries('3.5') };
  const [old, newer] = [
    product === 'consul' ? hashicorpBinary(product) : olderBinary(product),
    hashicorpBinary(product),
  ];
  if ('missing' in old) return old;
  return 'missing' in newer ? newer : { old: path.dirname(old.binary), new: path.dirname(newer.binary) };
}

/** A bed whose hosts run the old release. `./install.sh` on the laptop installs the new one, or in a rollback the old one. */
export function bedWithReleases(product: Upgradable): BedOptions {
  const releases = releasesOf(product);
  const installer = INSTALLERS[product];
  return {
    product: { ...installer, missing: () => ('missing' in releases ? releases.missing : installer.missing()) },
    customize(disk, n) {
      assert.ok(!('missing' in releases));
      if (n === LAPTOP) {
        const script = (line: string) => `#!/bin/sh -e\n${line}\n`;
        const own = { mode: 0o755, owner: 'sre' };
        disk.write(
          '/home/sre/install.sh',
          script('ssh "$RAFT_INSPECTOR_HOST" sudo install-release "$RAFT_INSPECTOR_ROLL_BACK"'),
          own,
        );
        disk.write('/home/sre/smoke-test.sh', script('ssh "$RAFT_INSPECTOR_HOST" test ! -e /etc/fails-the-check'), own);
        return;
      }
      disk.share(releases.old, '/opt/old');
      disk.share(releases.new, '/opt/new');
      disk.link(`/usr/bin/${product}`, `/opt/old/${product}`);
      const install = [
        '#!/bin/sh -e',
        'rm -f /etc/fails-the-check',
        `[ ! -e /etc/good.hcl ] || cat /etc/good.hcl >${VAULT_SETTINGS}`,
        `if [ -n "$1" ]; then ln -sfn /opt/old/${product} /usr/bin/${product}; exit; fi`,
        `ln -sfn /opt/new/${product} /usr/bin/${product}`,
        '[ ! -e /etc/flaw.sh ] || . /etc/flaw.sh',
      ];
      disk.write('/usr/local/bin/install-release', `${install.join('\n')}\n`, { mode: 0o755 });
    },
  };
}

/** Gives the release that is installed next a flaw. Only a server that systemd starts shows it, so no trial finds it. */
export async function planFlaw(bed: Bed, flaw: Flaw | null): Promise<void> {
  const product = bed.installer.name as Upgradable;
  const wrap = (line: string): string =>
    `rm /usr/bin/${product}; cat >/usr/bin/${product} <<'END'\n#!/bin/sh\n[ -z "$INVOCATION_ID" ] || { ${line}\n}\n` +
    `exec /opt/new/${product} "$@"\nEND\nchmod +x /usr/bin/${product}`;
  const loopback = `cp ${VAULT_SETTINGS} /etc/good.hcl; cat /etc/loopback.hcl >${VAULT_SETTINGS}`;
  const edit = 's/ address = "0.0.0.0:8200"/ address = "127.0.0.1:8200"\\ncluster_address = "0.0.0.0:8201"/';
  for (const n of product === 'vault' ? bed.members : [])
    await bed.root(n, `sed "$1" ${VAULT_SETTINGS} >/etc/loopback.hcl`, edit);
  const scripts: Record<Flaw, string> = {
    'does not start': wrap('echo "panic: the release is broken" >&2; exit 2'),
    'crashes later': wrap('(sleep 12; kill -9 $$) &'),
    'listens in the wrong place': product === 'vault' ? loopback : wrap(ON_LOOPBACK[product]),
    'fails the check': 'touch /etc/fails-the-check',
    hangs: wrap('exec sleep 3600'),
  };
  const script = flaw === null ? '' : scripts[flaw];
  await Promise.all(bed.members.map((n) => bed.root(n, 'printf "%s\\n" "$1" >/etc/flaw.sh', script)));
}

export async function versionIn(bed: Bed, release: 'old' | 'new'): Promise<string> {
  return /\d+\.\d+\.\d+/.exec(await bed.root(1, `/opt/${release}/${bed.installer.name} --version`))![0];
}

export function listPids(bed: Bed): Promise<string[]> {
  return Promise.all(bed.members.map((n) => bed.root(n, `systemctl show -p MainPID --value ${bed.installer.service}`)));
}

export const UNSEAL = `'vault operator unseal $(cat ${UNSEAL_KEY_FILE})'`;

/** The hosts, and for Vault the command that unseals it, as they are typed. */
export function typedFlags(bed: Bed): string {
  return [...bed.hostFlags(), ...(bed.installer.name === 'vault' ? ['--unseal-command', UNSEAL] : [])].join(' ');
}

export interface Typed<Data = UpgradeReport> {
  readonly code: number | null;
  readonly data: Data;
  readonly next: readonly string[];
  /** The error, or else the findings. */
  readonly problem: string;
  readonly said: string;
}

/** Types a line on the laptop. A printed command hides the one that unseals Vault, which the operator fills in. */
export async function type<Data = UpgradeReport>(bed: Bed, line: string): Promise<Typed<Data>> {
  const { code, stdout, stderr } = await bed.laptop(`${line.replace(/'?<command>'?/, () => UNSEAL)} --json`);
  const said = `$ ${line}\n${stderr}\n${stdout}`;
  assert.notEqual(stdout, '', said);
  const { data, next, error, findings = [] } = JSON.parse(stdout);
  const problem = error?.message ?? findings.map(({ message }: { message: string }) => message).join('; ');
  return { code, data, next, problem, said };
}

/** Types a printed preview, and then the command that this prints. */
export async function previewAndExecute<Data = UpgradeReport>(
  bed: Bed,
  line: string | undefined,
): Promise<Typed<Data>> {
  assert.ok(line !== undefined, 'no command is printed');
  const preview = await type<Data>(bed, line);
  const execute = preview.next.find((each) => each.includes('--execute'));
  assert.ok(execute !== undefined, preview.said);
  const ended = await type<Data>(bed, execute);
  assert.equal(ended.code, 0, ended.said);
  return ended;
}

export interface Written {
  readonly acknowledged: number;
  readonly failed: number;
  readonly lost: number;
  readonly longestPauseMs: number;
}

let writers = 0;

/** Runs `work` while a client writes 20 keys a second, waits 1 s for each, and moves to the next server after a failure. */
export async function whileWriting(bed: Bed, work: () => Promise<unknown>): Promise<Written> {
  const prefix = `w${(writers += 1)}-`;
  const writer = startClient(bed, 'write', { prefix, clients: 1, perSecond: 20, valueBytes: 20, timeoutMs: 1000 });
  try {
    await waitFor('the first write', () => readLedger(writer).length > 0);
    await work();
    const endedAtMs = Date.now();
    await waitFor('a write after the end', () => readLedger(writer).at(-1)!.atMs > endedAtMs);
  } finally {
    await writer.kill('SIGKILL');
  }
  const ledger = readLedger(writer);
  const listed = await waitFor('the keys', async () =>
    JSON.parse((await startClient(bed, 'list', { prefix }).ended).stdout),
  );
  const found = new Set<string>(listed);
  const numberOf = (at: number): number => Number(ledger.at(at)!.key.slice(prefix.length));
  return {
    acknowledged: ledger.length,
    failed: numberOf(-1) - numberOf(0) + 1 - ledger.length,
    lost: ledger.filter(({ key }) => !found.has(key)).length,
    longestPauseMs: Math.max(...ledger.slice(1).map(({ atMs }, at) => atMs - ledger[at]!.atMs)),
  };
}

/** The snapshots in the home directory on the laptop. */
export function listLocalSnapshots(bed: Bed): string[] {
  const home = bed.laptopPath('.');
  const names = fs.readdirSync(home, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => /\.(?:snap|db)$/.test(name));
}
