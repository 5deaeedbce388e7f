import { CheckFailedError, UsageError } from '../../errors.ts';
import type { InstalledServer } from '../../live/join-rules.ts';
import { shellScript } from '../../system/shell-script.ts';
import { wholeError } from '../../model/whole-error.ts';
import type { HostServer } from './find-server.ts';

const MISSING = 3;
const READ_FILE = `[ -e "$1" ] || exit ${MISSING}; cat -- "$1"`;
const RUN_AS = 'user=$1; shift; cd /; [ -n "$user" ] || exec "$@"; exec sudo -n -u "$user" -- "$@"';

/** Gives the rules of a product their view of a server on a host, with the settings of its next start. */
export function installedServer(server: HostServer): InstalledServer {
  const { host, foundIn, program, data, locate } = server;
  const failure = (what: string, { stderr }: { stderr: string }): CheckFailedError =>
    new CheckFailedError(
      `${what} on ${host.name}: ${wholeError(stderr) || 'no reason was given'}`,
      'Correct that, and run the command again',
    );
  return {
    host: host.name,
    foundIn,
    settings: server.nextStart?.settings ?? server.settings,
    hasFixedSettings: !host.abilities.changesSettings,
    hostname: async () =>
      host.container?.hostname() ?? (await host.run('uname -n', [], { asLoginUser: true })).stdout.trim(),
    async readFile(file) {
      const found = await host.container?.readFile(locate(file));
      if (found !== undefined) return found.kind === 'file' ? found.content.toString() : null;
      const result = await host.run(READ_FILE, [locate(file)]);
      if (result.code === MISSING) return null;
      if (result.code !== 0) throw failure(`${file} cannot be read`, result);
      return result.stdout;
    },
    async createFile(file, text) {
      const script = shellScript('sites/servers/shell/create-file.sh');
      const result = await host.run(script, [locate(file)], { input: [Buffer.from(text)] });
      if (result.code !== 0) throw failure(`${file} cannot be written`, result);
    },
    async runProgram(args) {
      if (program === null)
        throw new UsageError(
          `${foundIn} on ${host.name} does not say which program runs the server, so "${args.join(' ')}" cannot be run`,
          'Name the systemd unit with --from',
        );
      const result = await host.run(RUN_AS, [data.owner ?? '', ...program, ...args], { mayLeaveProcesses: true });
      if (result.code !== 0) throw failure(`"${args.join(' ')}" failed`, result);
    },
  };
}
