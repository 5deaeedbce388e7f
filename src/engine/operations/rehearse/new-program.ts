// Tries the program that is installed on a host, while the server there still runs the old one.
import fs from 'node:fs';
import path from 'node:path';
import type { SettingsTrial } from '../../model/host-rules.ts';
import { hideSecrets } from '../../model/secrets.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { listData } from '../../sites/data/listing.ts';
import { sendFile } from '../../sites/paths/send-file.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { kindNamed } from '../../sites/servers/find/kinds.ts';
import { reasonInLog, showLogText } from '../../sites/services/server-log.ts';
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
/** The exit codes of a program that was ended at its time limit. */
const KILLED = [124, 137];
const NOT_A_REASON = /^WARNING|\[(?:INFO|WARN)\]|"level":"info"| [INW] \| /;

/** Lets the program check the settings with which the server starts next. It opens no data. */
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
  const start = trial.start(launch, files, nextStart?.settings ?? settings);
  if (start === null) return unproven('with these settings, it would open the data of the server');

  const exports = Object.entries({ ...Object.fromEntries(variables), ...start.environment }).flatMap(([name, value]) =>
    value === null ? [] : `export ${name}=${shellQuote(value)}`,
  );
  const written = Object.entries(start.files ?? {}).map(([name, text]) => [`"$files"/${name}`, shellQuote(text)]);
  const command = [
    ...exports,
    ...written.map(([file, text]) => `printf %s ${text} >${file} || skip no-room`),
    `set -- ${[...[...program, ...start.args].map(shellQuote), ...written.map(([file]) => file)].join(' ')}`,
  ].join('\n');
  const result = await host.run(
    shellScript('operations/rehearse/shell/try-settings.sh'),
    [...placeArguments(await listData(data)), trial.accepted === 'exit' ? 'check' : 'server'],
    { input: [Buffer.from(command)], timeoutMs: TRIAL_MS, mayLeaveProcesses: true },
  );
  const [, code, output = ''] = /^exit\t(\d+)\n(.*)$/s.exec(result.stdout) ?? [];
  return code === undefined ? unproven(reasonIn(result, host.name)) : judgeTrial(trial, Number(code), output);
}

/** A program that fails has rejected its settings, unless it is known to have failed for another reason. */
export function judgeTrial({ accepted, inconclusive }: SettingsTrial, code: number, output: string): Verdict {
  if (accepted === 'exit' ? code === 0 : accepted.some((mark) => output.includes(mark))) return passed('');
  const said = quoteReason(output);
  const saysNothing = code === 0 || KILLED.includes(code) || inconclusive?.test(output) === true;
  if (saysNothing) return unproven(`its check gave no verdict (${said || 'it printed nothing'})`);
  return failed(said || `it ended with ${code}, and printed nothing`);
}

/** A short message is shown whole. A long output is a log, a usage text or a stack trace around the reason. */
function quoteReason(output: string): string {
  const lines = output.split('\n').filter((line) => !NOT_A_REASON.test(line));
  const whole = lines.join(' ').replaceAll(/\s+/g, ' ').trim();
  const reason = whole.length <= SHOWN_CHARS ? whole : (reasonInLog(lines.join('\n')) ?? '');
  return showLogText(hideSecrets(reason), SHOWN_CHARS);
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
    for (const [name, place] of files) await sendFile(host, { path: path.join(local, name) }, place);
    return (await startOnCopy(server, listing, files)).verdict;
  } finally {
    fs.rmSync(scratch, { recursive: true, force: true });
    await clear();
  }
}
