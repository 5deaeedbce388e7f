import { setTimeout } from 'node:timers/promises';
import { type ChannelOptions, experimental, status } from '@grpc/grpc-js';
import { type Route, splitAddress } from '../system/route.ts';

const SCHEME = 'routed';
const ROUTE_OPTION = 'raft-inspector.route';
/** After a failed connection, the library asks again as soon as it gets an answer. Without a pause it would spin. */
const REPEAT_MS = 100;

/** Takes the place of the name lookup, which is the only step before a connection that the library lets wait. */
class RouteResolver implements experimental.Resolver {
  private pending: AbortController | null = null;
  private hasAnswered = false;

  constructor(
    private readonly target: experimental.GrpcUri,
    private readonly listener: experimental.ResolverListener,
    private readonly options: ChannelOptions,
  ) {}

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (this.pending !== null) return;
    const { signal } = (this.pending = new AbortController());
    void (this.hasAnswered ? setTimeout(REPEAT_MS, undefined, { signal, ref: false }) : Promise.resolve())
      .then(() => (this.options[ROUTE_OPTION] as Route).dial(this.target.path, signal))
      .then(
        (address) => experimental.statusOrFromValue([{ addresses: [splitAddress(address)] }]),
        ({ code = 'EHOSTUNREACH' }: NodeJS.ErrnoException) =>
          experimental.statusOrFromError<experimental.Endpoint[]>({
            code: status.UNAVAILABLE,
            details: `No connection established: ${code}`,
          }),
      )
      .then((result) => {
        if (signal.aborted) return;
        this.pending = null;
        this.hasAnswered = true;
        this.listener(result, {}, null, '');
      });
  }

  destroy(): void {
    this.pending?.abort();
    this.pending = null;
  }
}

experimental.registerResolver(SCHEME, RouteResolver);

/** Returns the target and the options of a gRPC channel that reaches `address` by a route, if there is one. */
export function routedChannel(address: string, route: Route | undefined): { target: string; options: ChannelOptions } {
  return route === undefined
    ? { target: address, options: {} }
    : { target: `${SCHEME}:${address}`, options: { [ROUTE_OPTION]: route } };
}
