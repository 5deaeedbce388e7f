// A server whose data this tool cannot reach can still be asked, and its log can be read. It is never stopped or changed.
import { addUnread, NO_DIRECTORY, type Settings } from '../../../model/host-rules.ts';
import type { Host } from '../../host.ts';
import { extendService } from '../../services/service.ts';
import { type Launch, resolved } from '../../settings/launch.ts';
import { serverFacts } from '../../settings/read-settings.ts';
import type { DataGap, HostServer, ServerHints } from '../host-server.ts';
import type { ServerKind } from './kinds.ts';

/** Null if it is not known, or the server has none. */
export function knownDataDir({ data }: Pick<HostServer, 'data'>): string | null {
  return data.dataDir === NO_DIRECTORY ? null : data.dataDir;
}

export function onlyAsked(server: HostServer, dataGap: DataGap): HostServer {
  const refuse = (): Promise<never> => Promise.reject(dataGap.error);
  return {
    ...server,
    dataGap,
    data: { ...server.data, host: Object.assign(Object.create(server.host) as Host, { run: refuse }) },
    service: extendService(server.service, { stop: refuse, kill: refuse, forecast: refuse }),
  };
}

/** @throws {InspectorError} That of the gap, unless the command can do without what is missing. */
export function withoutDataDirectory(
  server: Omit<HostServer, 'facts' | 'data'>,
  gap: DataGap,
  { mayLack }: Pick<ServerHints, 'mayLack'>,
): HostServer {
  if (mayLack === undefined || (gap.kind === 'settings' && mayLack !== 'settings')) throw gap.error;
  const settings = new Map([...server.settings].filter(([, value]) => resolved(value) !== null));
  for (const name of ['data-dir', 'wal-dir']) settings.delete(name);
  const facts = serverFacts(
    { locate: server.locate, settings: new Map([...settings, ['data-dir', NO_DIRECTORY]]) },
    '',
  );
  const data = { host: server.host, dataDir: NO_DIRECTORY, walDir: null, only: null, owner: null };
  return onlyAsked({ ...server, settings, facts, data }, gap);
}

/** What is known about a server whose files cannot be read. */
export function settingsOfFlags(launch: Pick<Launch, 'flags'> | null, { installation }: ServerKind): Settings {
  const flags = (launch?.flags ?? []).flatMap(({ name, value }) => (value === '' ? [] : [[name, value] as const]));
  const settings = new Map([...Object.entries(installation.usualListener ?? {}), ...flags]);
  addUnread(settings, ['its settings']);
  return settings;
}
