import type net from 'node:net';
import type { Duplex } from 'node:stream';
import { listenPrivately, type PrivateListener } from '../../system/private-listener.ts';
import { sleep } from '../../system/wait.ts';
import { HostError, type Reach } from '../host.ts';
import { SEE_ROLE } from './api.ts';
import type { ForwardLink } from './forward-link.ts';
import { isNodeLost, isRunning } from './pod-standing.ts';
import type { Workload } from './workload.ts';

const START_MS = 20_000;

/**
 * A port on this machine that leads to a port of a pod. A link is given up at the first connection that fails, and when
 * the pod is replaced. The port stays, and a new link is opened whenever it is needed.
 */
export class PortForward {
  private tunnel: Promise<ForwardLink | Reach> | null = null;
  private listening: Promise<PrivateListener> | null = null;

  constructor(
    private readonly workload: Workload,
    private readonly pod: string,
    private readonly port: number,
  ) {}

  async reach(timeoutMs: number): Promise<Reach> {
    const tunnel = await this.open(timeoutMs);
    return typeof tunnel === 'string' ? tunnel : 'open';
  }

  async address(): Promise<string> {
    return (await (this.listening ??= this.listen())).address;
  }

  /** Forgets that the server was reached. The port on this machine stays valid. */
  async reset(): Promise<void> {
    const { tunnel } = this;
    this.tunnel = null;
    const open = await tunnel?.catch(() => null);
    if (typeof open === 'object') open?.end();
  }

  async close(): Promise<void> {
    (await this.listening)?.close();
    this.listening = null;
    await this.reset();
  }

  private async open(timeoutMs: number): Promise<ForwardLink | Reach> {
    const isNew = this.tunnel === null;
    const known = (this.tunnel ??= this.start(timeoutMs));
    const forget = (): void => void (this.tunnel === known && (this.tunnel = null));
    const tunnel = await known.catch((error: unknown) => (forget(), Promise.reject(error as Error)));
    if (typeof tunnel !== 'string' && tunnel.isWorking) return tunnel;
    forget();
    if (typeof tunnel === 'string') return tunnel;
    tunnel.end();
    return isNew ? 'closed' : this.open(timeoutMs);
  }

  private async start(timeoutMs: number): Promise<ForwardLink | Reach> {
    const { pod } = this;
    const { api } = this.workload;
    const found = await api.get('pods', pod);
    // What a lost node has last reported may no longer be true.
    if (found !== null && isNodeLost(found, await this.workload.nodeOf(found)) === true) return 'silent';
    if (!isRunning(found)) return 'closed';
    const link = await api.forward(pod, START_MS);
    if (link !== null) return probe(link, this.port, timeoutMs);
    if (await api.may('create', 'pods/portforward', pod)) return 'silent';
    throw new HostError(
      pod,
      'forwarding',
      `you may not forward a port to the pod ${pod}`,
      `Ask for the right to create pods/portforward in the namespace ${api.namespace}; ${SEE_ROLE}`,
    );
  }

  private listen(): Promise<PrivateListener> {
    return listenPrivately((socket) => {
      this.open(START_MS).then(
        (link) =>
          typeof link === 'string' || socket.destroyed ? socket.destroy() : carry(socket, link.connect(this.port)),
        () => socket.destroy(),
      );
    });
  }
}

/**
 * The kubelet accepts every connection. If the pod refuses it, the kubelet complains and closes it. Any server answers or
 * closes a connection that begins with a request for nothing.
 */
async function probe(link: ForwardLink, port: number, timeoutMs: number): Promise<ForwardLink | Reach> {
  const stream = link.connect(port);
  const hasAnswered = await new Promise<boolean>((resolve) => {
    const timer = setTimeout(resolve, timeoutMs, false);
    const end = (withAnswer: boolean): void => (clearTimeout(timer), resolve(withAnswer));
    stream.on('data', () => end(true)).once('end', () => end(false));
    stream.end('OPTIONS * HTTP/1.0\r\n\r\n');
  });
  if (!hasAnswered) await sleep(25);
  if (link.isWorking) return link;
  link.end();
  return 'closed';
}

/** A connection that is reset could end the link, and all other connections with it. So the answer is always read out. */
function carry(socket: net.Socket, upstream: Duplex): void {
  upstream.on('error', () => socket.destroy());
  socket.pipe(upstream).pipe(socket);
  socket.once('close', () => upstream.unpipe(socket).end().resume());
}
