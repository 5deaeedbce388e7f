import { Client, InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import type { Connection } from '../../../live/connection.ts';
import { isTransient, unlessFailed } from '../../../live/failures.ts';
import { routedChannel } from '../../../live/grpc-route.ts';
import type { StatusReader } from '../../../live/status-reader.ts';
import { CallError } from '../../../model/calls.ts';
import { CHANNEL_OPTIONS } from '../../../raft/adapters/grpc/limits.ts';
import type { Connect } from '../../../raft/client/link.ts';
import { readStatus } from './ask-endpoint.ts';
import { openNativeCluster } from './native-cluster.ts';

export async function openStatusReader(connection: Connection, ask: StatusReader['ask']): Promise<StatusReader> {
  const cluster = await openNativeCluster(connection);
  return {
    ask,
    async askCommit(endpoint, timeoutMs) {
      // A token for backups may not read keys. The word of the leader then has to do.
      const hasMajority = await cluster.probe({ timeoutMs }).then(
        () => true,
        (error: unknown) => !isTransient(error),
      );
      const list = hasMajority ? await unlessFailed(cluster.memberList({ timeoutMs })) : null;
      const leader = list?.members.find(({ id }) => id === list.leader);
      const proof = list !== null && leader?.healthy === true ? { index: list.commitIndex, ageMs: 0 } : null;
      return { state: await ask(endpoint, timeoutMs), proof };
    },
    close: () => cluster.close(),
  };
}

/** A status has no time, but the HTTP/2 headers before it have a date. */
export async function readClock(connection: Connection, endpoint: string, timeoutMs: number): Promise<number | null> {
  let date = '';
  const noteDate: Interceptor = (call, next) =>
    new InterceptingCall(next(call), {
      start: (sent, _listener, start) =>
        start(sent, { onReceiveMetadata: (headers, pass) => ((date = String(headers.get('date')[0])), pass(headers)) }),
    });
  const connect: Connect = (address, credentials) => {
    const { route } = connection;
    const { target, options } = route === undefined ? { target: address, options: {} } : routedChannel(address, route);
    return new Client(target, credentials, { ...CHANNEL_OPTIONS, ...options, interceptors: [noteDate] });
  };
  await readStatus(endpoint, connection, timeoutMs, connect).catch((error: unknown) => {
    if (!(error instanceof CallError)) throw error;
  });
  return Date.parse(date) || null;
}
