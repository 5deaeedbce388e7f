// Streams of messages between the processes of a stand-in, over mutual TLS with or without gRPC.
import { once } from 'node:events';
import tls from 'node:tls';
import { Client, Server, type ServerDuplexStream } from '@grpc/grpc-js';
import { contextOf, DialCredentials, type TlsMaterial } from '../../../src/engine/raft/adapters/grpc/credentials.ts';
import { CHANNEL_OPTIONS, SERVER_OPTIONS } from '../../../src/engine/raft/adapters/grpc/limits.ts';
import { Listener } from '../../../src/engine/raft/adapters/grpc/listener.ts';

export type Transport = 'tls' | 'grpc';
export type Send = (message: Buffer) => void;
type Receive = (message: Buffer, reply: Send) => void;
type Stream = NodeJS.EventEmitter & { write(bytes: Buffer, done: () => void): unknown };

const HOST = '127.0.0.1';
const PATH = '/stand_in.Member/Exchange';
const same = (bytes: Buffer): Buffer => bytes;

export async function listen(
  transport: Transport,
  port: number,
  material: TlsMaterial,
  receive: Receive,
): Promise<void> {
  if (transport === 'tls') {
    const options = { ca: material.ca, cert: material.certificate, key: material.key, requestCert: true };
    const server = tls.createServer(options, (socket) => exchange(socket.setNoDelay(), receive));
    await once(server.listen(port, HOST), 'listening');
    return;
  }
  const grpc = new Server(SERVER_OPTIONS);
  grpc.register(PATH, (call: ServerDuplexStream<Buffer, Buffer>) => void exchange(call, receive), same, same, 'bidi');
  await Listener.open({
    host: HOST,
    port,
    security: { kind: 'mtls', material },
    grpc,
    maxClients: 8,
    onRefused: console.error,
  });
}

export function dial(transport: Transport, port: number, material: TlsMaterial, receive: Receive): Send {
  const secureContext = contextOf(material);
  if (transport === 'tls') return exchange(tls.connect({ host: HOST, port, secureContext }).setNoDelay(), receive);
  const watch = { accepts: () => null, refused: console.error };
  const credentials = new DialCredentials({ kind: 'mtls', material }, secureContext, watch);
  const client = new Client(`${HOST}:${port}`, credentials, { ...CHANNEL_OPTIONS });
  return exchange(
    client.makeBidiStreamRequest(PATH, same, same).on('error', () => client.close()),
    receive,
  );
}

/** Puts its length before each message. Those that are sent during a write travel together in the next one. */
function exchange(stream: Stream, receive: Receive): Send {
  const unsent: Buffer[] = [];
  let isSending = false;
  const flush = (): void => {
    isSending = unsent.length > 0;
    if (isSending) stream.write(Buffer.concat(unsent.splice(0)), flush);
  };
  const send: Send = (message) => {
    unsent.push(encodeNumber(message.length), message);
    if (!isSending) process.nextTick(flush);
    isSending = true;
  };
  let rest: Buffer = Buffer.alloc(0);
  stream.on('error', () => undefined); // the processes are killed after each round
  stream.on('data', (bytes: Buffer) => {
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
      const end = 4 + rest.readUInt32BE();
      receive(rest.subarray(4, end), send);
      rest = rest.subarray(end);
    }
  });
  return send;
}

export function encodeNumber(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
