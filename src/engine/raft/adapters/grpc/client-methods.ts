import * as wire from '../generated/raft_inspector/v1/client.ts';
import type { Codec } from './protobuf.ts';

/** One method of the client service, with its path and the codecs of its messages. */
export interface ClientMethod<Request, Response> {
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  readonly streams: 'none' | 'response' | 'both';
}

function method<Request, Response>(
  name: string,
  request: Codec<Request>,
  response: Codec<Response>,
  streams: ClientMethod<Request, Response>['streams'] = 'none',
): ClientMethod<Request, Response> {
  return { path: `/raft_inspector.v1.ClientService/${name}`, request, response, streams };
}

/** How one call on a stream ended. */
export interface Outcome<Done> {
  readonly id: number;
  readonly outcome?: { $case: 'done'; value: Done } | { $case: 'failure'; value: wire.CallFailure } | undefined;
}

export const METHODS = {
  propose: method('Propose', wire.ProposeRequest, wire.ProposeResponse),
  proposeStream: method('ProposeStream', wire.ProposeStreamRequest, wire.ProposeStreamResponse, 'both'),
  query: method('Query', wire.QueryRequest, wire.QueryResponse),
  queryStream: method('QueryStream', wire.QueryStreamRequest, wire.QueryStreamResponse, 'both'),
  watch: method('Watch', wire.WatchRequest, wire.WatchResponse, 'response'),
  getStatus: method('GetStatus', wire.GetStatusRequest, wire.GetStatusResponse),
  changeMembership: method('ChangeMembership', wire.ChangeMembershipRequest, wire.ChangeMembershipResponse),
  transfer: method('Transfer', wire.TransferRequest, wire.TransferResponse),
  takeSnapshot: method('TakeSnapshot', wire.TakeSnapshotRequest, wire.TakeSnapshotResponse),
  readSnapshot: method('ReadSnapshot', wire.ReadSnapshotRequest, wire.ReadSnapshotResponse, 'response'),
  compact: method('Compact', wire.CompactRequest, wire.CompactResponse),
} as const;
