// A client of the embedded engine, which runs on the laptop and uses the built library.
// Usage: native-client.mjs ENDPOINT put KEY <value | ENDPOINT propose <command | ENDPOINT read | ENDPOINTS statuses
// `ENDPOINTS write PREFIX` goes on for half an hour, and prints each acknowledged key with its time.
import fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { KvClient, RaftClient } from '../../../../dist/engine/library/index.js';

const [endpoints, action, key] = process.argv.slice(2);
const read = (name) => fs.readFileSync(`${process.env.HOME}/pki/${name}`, 'utf8');
const tls = { ca: read('ca.crt'), certificate: read('client.crt'), key: read('client.key') };
const client = new RaftClient({ endpoints: endpoints.split(','), tls });
const timeoutMs = 5000;

async function readAll(kind) {
  const all = {};
  for await (const pair of new KvClient(client).range(new Uint8Array(), { level: { kind }, timeoutMs }))
    all[Buffer.from(pair.key).toString()] = Buffer.from(pair.value).toString();
  return all;
}

async function write() {
  for (let number = 0; performance.now() < 1_800_000; number += 1) {
    await new KvClient(client).put(Buffer.from(key + number), Buffer.from(key), { timeoutMs }).then(
      () => console.log(`${key}${number} ${Date.now()}`),
      () => undefined,
    );
    await pause(50);
  }
}

const actions = {
  write,
  put: () => new KvClient(client).put(Buffer.from(key), fs.readFileSync(0), { timeoutMs }),
  propose: async () => [...(await client.propose(fs.readFileSync(0), { timeoutMs })).result],
  read: () => readAll('linearizable').catch(() => readAll('stale')),
  statuses: () => client.statuses({ timeoutMs }),
};

try {
  console.log(JSON.stringify(await actions[action]()));
} finally {
  client.close();
}
