// A pod outlives its kubelet, and a port-forward does not. Such a pod is reached with nc from the side of another.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import type net from 'node:net';
import { listenPrivately, type PrivateListener } from '../../system/private-listener.ts';
import { splitAddress } from '../../system/route.ts';
import type { Host } from '../host.ts';

/** A container in the network of the pods. */
export interface RelayPlace extends Pick<Host, 'run'> {
  spawn(command: readonly string[]): Promise<ChildProcessWithoutNullStreams>;
}

/** Ports on this machine that lead to addresses as a container reaches them. Each connection has its own kubectl. */
export class Relay {
  private readonly servers = new Map<string, Promise<PrivateListener>>();
  private readonly sockets = new Set<net.Socket>();

  constructor(private readonly place: RelayPlace) {}

  async forward(address: string): Promise<string> {
    const listening = this.servers.get(address) ?? this.listen(address);
    this.servers.set(address, listening);
    return (await listening).address;
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    for (const listening of this.servers.values()) (await listening).close();
    this.servers.clear();
  }

  private listen(address: string): Promise<PrivateListener> {
    return listenPrivately((socket) => {
      this.sockets.add(socket.once('close', () => this.sockets.delete(socket)));
      this.carry(socket, address).catch(() => socket.destroy());
    });
  }

  private async carry(socket: net.Socket, address: string): Promise<void> {
    const { host, port } = splitAddress(address);
    const child = await this.place.spawn(['nc', host, String(port)]);
    for (const emitter of [child, ...(child.stdio as unknown as net.Socket[])])
      emitter.on('error', () => socket.destroy()).unref();
    child.stderr.resume();
    if (socket.destroyed) return void child.kill('SIGKILL');
    socket.once('close', () => child.kill('SIGKILL')).pipe(child.stdin);
    child.stdout.pipe(socket);
  }
}
