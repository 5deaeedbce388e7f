import { unknownServiceError } from '../../hosts/command-service.ts';
import type { Issuing } from '../../live/join-rules.ts';
import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import type { HostServer } from './find-server.ts';
import { checkNewIdentity } from './join.ts';

/**
 * What is going to happen to a server. With `restart` it is stopped or started on the data that it has. With `first` it
 * becomes a cluster of one, and with `join` it enters a cluster as a new member.
 */
export type ServerChange = 'restart' | 'first' | 'join';

/** Finds what would keep a server from being changed in this way, and drafts the edits of its settings. It only reads. */
export async function forecastServer(server: HostServer, change: ServerChange, issuing: Issuing): Promise<Forecast> {
  const { host, service } = server;
  if (service.kind === 'unknown') return { ...CLEAR_FORECAST, obstacles: [unknownServiceError(host, service.title)] };
  const risk = change === 'restart' ? null : await checkNewIdentity(server, issuing);
  return { ...CLEAR_FORECAST, warnings: risk === null ? [] : [risk] };
}
