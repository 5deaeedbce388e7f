import { AS_ORDINARY_USER } from './ordinary-user.ts';

/** Tries each port of its arguments as a client of HTTP, HTTPS, gRPC, and the RPC of Consul and Nomad, and prints what answers. */
const CLIENT = `
const net = require('node:net'), tls = require('node:tls');
const http = 'GET /version HTTP/1.0\\r\\n\\r\\n', grpc = 'PRI * HTTP/2.0\\r\\n\\r\\nSM\\r\\n\\r\\n\\0\\0\\0\\x04\\0\\0\\0\\0\\0';
const rpc = '\\x82\\xadServiceMethod\\xabStatus.Ping\\xa3Seq\\x00\\x80';
const secure = (port) => tls.connect({ port, host: '127.0.0.1', rejectUnauthorized: false });
const plain = (port) => net.connect(port, '127.0.0.1');
const tries = [[plain, http], [secure, http], [plain, grpc], [plain, '\\0' + rpc], [plain, '\\x01' + rpc]];
for (const port of process.argv.slice(1).map(Number))
  for (const [connect, request] of tries) {
    const socket = connect(port).on('error', () => {}).setTimeout(3000, () => socket.destroy());
    socket.write(Buffer.from(request, 'latin1'));
    socket.once('data', (bytes) => {
      socket.destroy();
      const answer = bytes.toString('latin1');
      // A TLS server answers plain text with 400.
      if (/^HTTP.1.. (?!400)|^\\0\\0|Status.Ping/.test(answer)) console.log(port, JSON.stringify(answer.slice(0, 40)));
    });
  }`;

/** The command with which another user tries the ports that follow it. It prints a line for each that serves. Needs root. */
export const STRANGER: readonly string[] = [...AS_ORDINARY_USER, process.execPath, '-e', CLIENT];
