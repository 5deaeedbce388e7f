// Describes the server of a host whose settings cannot be read, or do not show its data directory.
import { type InspectorError, UsageError } from '../../../errors.ts';
import { NO_DIRECTORY } from '../../../model/host-rules.ts';
import { productNamed } from '../../../products/index.ts';
import type { Host } from '../../host.ts';
import { unknownService } from '../../services/command-service.ts';
import { systemdService } from '../../services/systemd-service.ts';
import { parseCommand } from '../../settings/launch.ts';
import type { HostServer, ServerHints } from '../host-server.ts';
import type { BrokenServer } from './candidates.ts';
import { settingsOfFlags, withoutDataDirectory } from './only-asked.ts';
import { ownProcesses } from './own-processes.ts';

/** The host has one server, but not all that is needed is known about it. */
export class BrokenServerError extends UsageError {
  constructor(readonly server: BrokenServer) {
    super(server.error.message, server.error.hint, { cause: server.error });
  }
}

/** @throws {InspectorError} `error`, unless the command can do without what is missing. */
export function serverWithoutData(
  host: Host,
  { kind, source, unit, read }: BrokenServer,
  error: InspectorError,
  hints: ServerHints,
): HostServer {
  // A file in a usual place does not show that the host has a server.
  if (unit === null && 'file' in source) throw error;
  const findProcesses = ownProcesses(host, kind, NO_DIRECTORY);
  const server = {
    host,
    product: productNamed(kind.profile.kind),
    foundIn: 'file' in source ? source.file : (source.command.words[0] ?? ''),
    settings: read?.settings ?? settingsOfFlags('command' in source ? parseCommand(source.command.words) : null, kind),
    locate: read?.locate ?? String,
    program: null,
    service:
      unit === null
        ? unknownService(host, kind.program.name, findProcesses)
        : systemdService(host, unit, findProcesses),
  };
  return withoutDataDirectory(server, { kind: read === null ? 'settings' : 'directory', error }, hints);
}
