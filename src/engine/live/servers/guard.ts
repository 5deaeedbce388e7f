// Without a network namespace, every user of this machine can connect to the ports of a server. A server on a copy of
// production data therefore demands a certificate that is made for this one run. The tool and the operator's checks reach
// it at private ports, which show that certificate for them.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import tls from 'node:tls';
import { freePorts } from '../../system/free-ports.ts';
import { canTellOwners, listenPrivately, type PrivateListener } from '../../system/private-listener.ts';
import { makeLoopbackPair } from '../../system/x509.ts';
import type { Connection } from '../connection.ts';
import { ChildServer, type Guard, type Launch, type Pems, withDeadProxy } from './child-server.ts';
import { UnprovenError } from './rehearsal.ts';

const HTTP2_PREFACE = 'PRI';
const PROBE_MS = 30_000;
const TETHER = '{ read -r _ <&3 || kill -9 $$; } >/dev/null 2>&1 & exec "$@" 3<&-';

/** Makes the certificates of a server at 127.0.0.1 and of its client, as PEM. */
export type Issuer = () => Promise<Readonly<Record<'server' | 'client', Pems>>>;

const issueOne: Issuer = async () => {
  const pair = await makeLoopbackPair();
  const pems = { ca: pair.certificate, ...pair };
  return { server: pems, client: pems };
};

/** @param scratch A directory that only this user can read. */
export async function makeGuard(scratch: string, issue: Issuer = issueOne): Promise<Guard> {
  const [{ server, client }, [first = 0, second = 0]] = await Promise.all([issue(), freePorts(2)]);
  const behind = [first, second] as const;
  const launch: Launch = async (name, file, args, { env, ports }) => {
    const targets = ports.map((_, at) => ({ host: '127.0.0.1', port: behind[at] ?? 0 }));
    const listeners = await listenAt(ports, (socket, at) => carry(socket, { ...targets[at], ...toOptions(client) }));
    const child = startTethered(name, [file, ...args], withDeadProxy(env));
    void child.exited.then(() => listeners.close());
    const ready = child.ready.bind(child);
    child.ready = async (isServing, timeoutMs) => {
      await ready(isServing, timeoutMs);
      if (!(await Promise.all(targets.map(answersStrangers))).includes(true)) return;
      await child.kill();
      throw new UnprovenError(
        `${name} was stopped: it had no network namespace, and answered a client without a certificate`,
      );
    };
    return child;
  };
  return { ports: behind, files: writePems(scratch, server), client, launch };
}

/** The server does not get the Ctrl-C of a terminal, and is killed even if this process is. */
function startTethered(name: string, command: readonly string[], env: NodeJS.ProcessEnv): ChildServer {
  const child = spawn('/bin/sh', ['-c', TETHER, 'sh', ...command], {
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  const tether = (child.stdio[3] as net.Socket).on('error', () => undefined);
  child.once('exit', () => tether.end('\n'));
  return new ChildServer(child, name);
}

function writePems(parent: string, { ca, certificate, key }: Pems): Pems {
  const directory = fs.mkdtempSync(path.resolve(parent, 'tls-'));
  const write = (name: string, text: string): string => {
    fs.writeFileSync(path.join(directory, name), text, { mode: 0o600 });
    return path.join(directory, name);
  };
  return { ca: write('ca.crt', ca), certificate: write('own.crt', certificate), key: write('own.key', key) };
}

/** How another program reaches a server. Where a private port cannot tell whose it is, it shows the certificate itself. */
export async function findWayIn(
  endpoints: readonly string[],
  guard: Guard | null,
): Promise<Pick<Connection, 'endpoints' | 'tls'>> {
  if (guard === null || (await canTellOwners())) return { endpoints, tls: null };
  const scheme = endpoints[0]?.startsWith('http:') === true ? 'https://' : '';
  return { endpoints: [`${scheme}127.0.0.1:${guard.ports[0]}`], tls: guard.client };
}

/** Opens a private listener at each port, or none. */
export async function listenAt(
  ports: readonly number[],
  accept: (socket: net.Socket, at: number) => void,
): Promise<Pick<PrivateListener, 'close'>> {
  const listeners: PrivateListener[] = [];
  const close = (): void => listeners.forEach((listener) => listener.close());
  try {
    for (const [at, port] of ports.entries())
      listeners.push(await listenPrivately((socket) => accept(socket, at), { port }));
  } catch (error) {
    close();
    throw error;
  }
  return { close };
}

function toOptions({ ca, certificate, key }: Pems): tls.ConnectionOptions {
  return { ca, cert: certificate, key, rejectUnauthorized: true };
}

/** TLS has to name the protocol, which a plain client shows only by its first bytes. */
function carry(socket: net.Socket, options: tls.ConnectionOptions): void {
  socket.once('readable', () => {
    const first = socket.read() as Buffer | null;
    if (first === null) return void socket.destroy();
    const protocol = first.toString('latin1', 0, HTTP2_PREFACE.length) === HTTP2_PREFACE ? 'h2' : 'http/1.1';
    const server = tls.connect({ ...options, ALPNProtocols: [protocol] }).setNoDelay();
    server.on('error', () => socket.destroy()).write(first);
    socket.once('close', () => server.destroy());
    socket.pipe(server).pipe(socket);
  });
}

/** Whether a request without a certificate gets an answer, with TLS or without. A TLS server may say 400 to the latter. */
async function answersStrangers(target: { host: string; port: number }): Promise<boolean> {
  const ask = (socket: net.Socket): Promise<string> =>
    new Promise((resolve) => {
      let answer = '';
      socket.on('data', (chunk: Buffer) => ((answer = chunk.toString('latin1')), socket.destroy()));
      socket.on('error', () => undefined).once('close', () => resolve(answer));
      socket.setTimeout(PROBE_MS, () => socket.destroy()).write('GET / HTTP/1.0\r\n\r\n');
    });
  const [plain, secured] = await Promise.all([
    ask(net.connect(target)),
    ask(tls.connect({ ...target, rejectUnauthorized: false })),
  ]);
  return secured !== '' || /^HTTP\/\S+ (?!400)/.test(plain);
}
