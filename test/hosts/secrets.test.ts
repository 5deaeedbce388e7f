// A recovery of Vault uses a token and an unseal key. Neither may be left where other people can read it.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { type Bed, LAPTOP, useBed, waitFor } from './bed/bed.ts';
import { readOrEmpty } from './bed/processes.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';

/** The form that docs/guide/3-recover.md recommends, in which the key is not an argument of any program. */
const UNSEAL = ['--unseal-command', `tr -d "\\n" <${UNSEAL_KEY_FILE} | vault write sys/unseal key=-`];
const WITH_TOKEN = 'read -r VAULT_TOKEN; export VAULT_TOKEN; exec raft-inspector "$@"';
const SUDO_LOG = '/var/log/sudo.log';

/** What was found in each kind of place, with one character for each byte. */
type Seen = Record<string, Set<string>>;

/** A secret as it is, in hex, and in base64 at each of the three offsets that it can have in a longer text. */
function spellings(secret: Buffer): string[] {
  const base64 = [0, 1, 2].map((offset) => secret.subarray(offset).toString('base64').slice(0, -4));
  return [secret.toString('latin1'), secret.toString('hex'), secret.toString('hex').toUpperCase(), ...base64];
}

function placesWith(seen: Seen, secret: Buffer): string[] {
  const wanted = spellings(secret);
  const holds = (text: string): boolean => wanted.some((spelling) => text.includes(spelling));
  return Object.keys(seen).filter((place) => [...seen[place]!].some(holds));
}

function readProcesses(bed: Bed, machines: readonly number[], file: string): string[] {
  return machines.flatMap((n) => {
    const proc = bed.path(n, '/proc');
    return fs.readdirSync(proc).flatMap((pid) => (/^\d+$/.test(pid) ? readOrEmpty(path.join(proc, pid, file)) : []));
  });
}

function readFiles(directories: readonly string[]): Set<string> {
  const files = directories
    .filter((directory) => fs.existsSync(directory))
    .flatMap((directory) => fs.readdirSync(directory, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && entry.name !== path.basename(UNSEAL_KEY_FILE));
  return new Set(files.map(({ parentPath, name }) => fs.readFileSync(path.join(parentPath, name), 'latin1')));
}

describe('the secrets of a Vault recovery', function () {
  this.timeout(300_000);
  const getBed = useBed({
    product: 'vault',
    customize: (disk) =>
      disk.write('/etc/sudoers.d/log', `Defaults logfile=${SUDO_LOG}, loglinelen=0\n`, { mode: 0o440 }),
  });

  it('are in no process list, journal, screen, report or case, where a planted one is found', async () => {
    const bed = getBed();
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    const planted = Buffer.from(`hvs.${randomBytes(18).toString('base64url')}`);
    const [hex, base64] = [planted.toString('hex'), Buffer.from(`x${planted.toString()}`).toString('base64')];

    const seen: Seen = { screens: new Set() };
    const sample = (): void => {
      const lists = {
        'laptop commands': readProcesses(bed, [LAPTOP], 'cmdline'),
        'host commands': readProcesses(bed, bed.hosts, 'cmdline'),
        'host environments': readProcesses(bed, bed.hosts, 'environ'),
      };
      for (const [place, texts] of Object.entries(lists))
        for (const text of texts) (seen[place] ??= new Set()).add(text);
    };
    const sampler = setInterval(sample, 50);
    try {
      const run = async (...flags: string[]): Promise<string> => {
        // The bed passes variables as arguments of `env`, where a sample could catch the token.
        const words = ['sh', '-c', WITH_TOKEN, 'sh', 'recover', 'run', ...bed.hostFlags(), ...UNSEAL, ...flags];
        const options = { env: { VAULT_TOKEN: '' }, input: `${bed.secret('token')}\n` };
        const { code, stdout, stderr } = await bed.spawnOnLaptop(words, options).ended;
        assert.equal(code, 0, stdout + stderr);
        seen['screens']!.add(stdout + stderr);
        return stdout;
      };
      const { data } = JSON.parse(await run('--json')) as { data: { confirm: string } };
      assert.match(await run('--verbose', '--execute', '--confirm', data.confirm), /3 of 3 voters/);
    } finally {
      clearInterval(sampler);
    }

    const [stateDir, dataState] = ['/var/lib/raft-inspector', `${bed.installer.dataDir}/.raft-inspector`];
    await bed.root(
      3,
      `echo "$1" | systemd-cat; sudo true "$1"; echo "$2" >${stateDir}/x; echo "$2" >${dataState}/x`,
      hex,
      base64,
    );
    fs.writeFileSync(bed.laptopPath('case-vault-1/x'), planted);
    for (const n of [LAPTOP, 3]) bed.spawn(n, 'root', ['sh', '-c', 'sleep 300; :', base64], { env: { X: hex } });
    await waitFor('the planted processes', () => (sample(), placesWith(seen, planted).length === 3));
    const { stdout, stderr } = await bed.cli(['inspect', 'member', hex]);
    seen['screens']!.add(stdout + stderr);

    const onHosts = async (script: string) => new Set(await Promise.all(bed.hosts.map((n) => bed.root(n, script))));
    seen['systemd journals'] = await onHosts('journalctl --sync; journalctl --all --output verbose');
    seen['sudo logs'] = await onHosts(`cat ${SUDO_LOG}`);
    for (const directory of [stateDir, dataState])
      seen[directory] = readFiles(bed.hosts.map((n) => bed.path(n, directory)));
    seen['case, reports and other files'] = readFiles([bed.laptopPath('.'), bed.laptopPath('/tmp')]);

    assert.deepEqual(placesWith(seen, planted), Object.keys(seen));
    assert.ok(placesWith(seen, Buffer.from('--unseal-command')).includes('laptop commands'), 'the run was sampled');
    const key = Buffer.from(bed.secret('unseal-key'), 'hex');
    const secrets = [bed.secret('token'), key, key.toString('hex'), key.toString('base64')];
    assert.deepEqual(
      secrets.flatMap((secret) => placesWith(seen, Buffer.from(secret))),
      [],
    );
  });
});
