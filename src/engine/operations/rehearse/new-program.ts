// Tries the program that is installed on a host, while the server there still runs the old one.
import fs from 'node:fs';
import path from 'node:path';
import { printable } from '../../model/control-characters.ts';
import { hideSecrets } from '../../model/secrets.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { listData } from '../../sites/data/listing.ts';
import { sendFile } from '../../sites/paths/send-file.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { kindNamed } from '../../sites/servers/find/kinds.ts';
import { resolved } from '../../sites/settings/launch.ts';
import { CONFIG_FLAGS } from '../../sites/settings/read-settings.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { shellScript } from '../../system/shell-script.ts';
import { listTree } from '../../system/tree.ts';
import { restoreSnapshot, UNVERIFIED } from '../restore/restore.ts';
import { placeArguments, reasonIn, startOnCopy, whyNotOnHost } from './on-host.ts';
import { failed, passed, unproven, type Verdict } from './verdict.ts';

const TRIAL_MS = 60_000;
const SHOWN_CHARS = 400;

/** Lets the program check the settings with which the server starts next. It opens no data, and has no network. */
export async function trySettings(server: HostServer): Promise<Verdict> {
  const { host, product, program, launch, locate, nextStart, settings, data } = server;
  const trial = kindNamed(product.name).installation.settingsTrial;
  if (trial === undefined) return unproven(`${product.title} has no check of its settings`);
  if (!host.abilities.hasServerProgram || program?.length !== 1 || launch === undefined)
    return unproven('it is started in a container or through another program');
  const variables = [...launch.environment].filter(([name]) => trial.variables.test(name) && /^\w+$/.test(name));
  const values = [...launch.flags.map(({ value }) => value), ...variables.map(([, value]) => value)];
  if (values.some((value) => resolved(value) === null)) return unproven('only a shell can work out its command line');
  const files = launch.flags.filter(({ name }) => CONFIG_FLAGS.includes(name)).map(({ value }) => locate(value));
  const start = trial.start(launch.flags, files, nextStart?.settings ?? settings);
  if (start === null) return unproven('with these settings, it would open the data of the server');

  const exports = Object.entries({ ...Object.fromEntries(variables), ...start.environment }).flatMap(([name, value]) =>
    value === null ? [] : `export ${name}=${shellQuote(value)}`,
  );
  const command = [...exports, `set -- ${[...program, ...start.args].map(shellQuote).join(' ')}`].join('\n');
  const result = await host.run(
    shellScript('operations/rehearse/shell/try-settings.sh'),
    placeArguments(await listData(data)),
    { input: [Buffer.from(command)], timeoutMs: TRIAL_MS, mayLeaveProcesses: true },
  );
  const lines = result.stdout.trim().split('\n');
  const at = lines.findIndex((line) => trial.rejected.some((mark) => line.includes(mark)));
  const quote = (shown: readonly string[]): string =>
    printable(hideSecrets(shown.join(' ').replaceAll(/\s+/g, ' ').trim()).slice(0, SHOWN_CHARS));
  // A list of errors follows the line that announces it.
  if (at !== -1) return failed(quote(lines.slice(at, lines[at]?.endsWith(':') === true ? at + 3 : at + 1)));
  if (trial.accepted.some((mark) => result.stdout.includes(mark))) return passed('');
  if (result.stdout.startsWith('skipped\t')) return unproven(reasonIn(result, host.name));
  return unproven(`its check on ${host.name} gave no verdict (${quote(lines.slice(-1)) || 'it printed nothing'})`);
}

/**
 * Starts the program on the data of a snapshot, isolated on the server's host, and removes that copy again.
 * @param fetch Returns the snapshot as a file on this machine. It is called only if the host can run the trial.
 */
export async function tryData(server: HostServer, fetch: () => Promise<string>): Promise<Verdict> {
  const { host, product, data, program } = server;
  if (product.server?.onHost === undefined) return unproven(`${product.title} cannot be rehearsed on its host`);
  if (program?.length !== 1) return unproven('it is started in a container or through another program');
  const listing = await listData(data);
  const obstacle = await whyNotOnHost(server, listing);
  if (obstacle !== null) return unproven(obstacle);
  const scratch = scratchDirectory();
  const [local, remote] = [path.join(scratch, 'data'), `${placeArguments(listing)[0]}-files`];
  const clear = () => host.run('rm -rf -- "$1"', [remote]);
  try {
    const { address } = await product.server.loadBackupRules();
    const member = { name: undefined, id: undefined, addresses: [address], bumpRevision: 0 };
    await restoreSnapshot({
      ...member,
      file: await fetch(),
      into: local,
      overrides: [UNVERIFIED],
      now: new Date(),
      act: true,
    });
    await clear();
    const names = listTree(local, REAL_FILES).flatMap(({ path: below, facts }) => (facts.kind === 'file' ? below : []));
    const files = new Map(names.map((name, at) => [name, `${remote}/${at}`]));
    for (const [name, place] of files) await sendFile(host, path.join(local, name), place);
    return (await startOnCopy(server, listing, files)).verdict;
  } finally {
    fs.rmSync(scratch, { recursive: true, force: true });
    await clear();
  }
}
