// A stand-in for the Consul behind Vault's Consul secrets engine. It issues and deletes tokens that mean nothing, and
// prints who has asked for what. Usage: lease-backend.mjs ADDRESS PORT
import { randomUUID } from 'node:crypto';
import http from 'node:http';

http
  .createServer((request, response) => {
    console.log(`${request.socket.remoteAddress} ${request.method} ${request.url}`);
    request.resume();
    response.setHeader('content-type', 'application/json');
    response.end(
      JSON.stringify(request.method === 'PUT' ? { AccessorID: randomUUID(), SecretID: randomUUID() } : true),
    );
  })
  .listen(Number(process.argv[3]), process.argv[2], () => console.log('listening'));
setTimeout(() => process.exit(), 1_800_000);
