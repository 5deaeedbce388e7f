// A client that writes to any of the four products, and prints each acknowledged key with its time.
// Usage: writer.mjs write|list SETTINGS. See `Writing` in backup-helpers.ts for the settings.
import { randomBytes } from 'node:crypto';
import http2 from 'node:http2';
import https from 'node:https';
import { setTimeout as pause } from 'node:timers/promises';

const {
  product,
  endpoints,
  tls,
  token,
  prefix = 'k',
  clients = 2,
  perSecond = Infinity,
  valueBytes = 200,
  count = Infinity,
  seconds = 1800,
  keys = Infinity,
  timeoutMs = 3000,
} = JSON.parse(process.argv[3]);
const agent = new https.Agent({ ...tls, keepAlive: true });
const ROUTES = { consul: 'kv', vault: 'secret', nomad: 'var' };
const sessions = new Map();

function call(endpoint, method, route, body) {
  const headers = token === '' ? {} : { authorization: `Bearer ${token}` };
  return new Promise((resolve, reject) => {
    const request = https.request(
      `${endpoint}/${route}`,
      { method, agent, headers, timeout: timeoutMs },
      (response) => {
        let text = '';
        response.on('data', (chunk) => (text += chunk)).on('error', reject);
        response.on('end', () => (response.statusCode < 300 ? resolve(text) : reject(new Error(text))));
      },
    );
    request
      .on('error', reject)
      .on('timeout', () => request.destroy())
      .end(JSON.stringify(body));
  });
}

/** A field of a protobuf message. */
function field(number, text) {
  const head = [(number << 3) | 2];
  for (let left = text.length; left > 0; left >>= 7) head.push((left & 127) | (left > 127 ? 128 : 0));
  return [Buffer.from(head), Buffer.from(text)];
}

/** etcd's JSON gateway is too slow for a benchmark. */
function putWithGrpc(endpoint, key, value) {
  if (sessions.get(endpoint)?.destroyed !== false)
    sessions.set(
      endpoint,
      http2.connect(endpoint, tls).on('error', () => {}),
    );
  const session = sessions.get(endpoint);
  const frame = Buffer.concat([Buffer.alloc(5), ...field(1, key), ...field(2, value)]);
  frame.writeUInt32BE(frame.length - 5, 1);
  return new Promise((resolve, reject) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.KV/Put',
      'content-type': 'application/grpc',
    });
    stream.setTimeout(timeoutMs, () => session.destroy());
    stream
      .on('trailers', (trailers) => trailers['grpc-status'] === '0' && resolve())
      .on('error', reject)
      .on('close', reject);
    stream.resume().end(frame);
  });
}

function put(endpoint, key) {
  const value = randomBytes(Math.ceil(valueBytes * 0.75)).toString('base64');
  return product === 'etcd'
    ? putWithGrpc(endpoint, key, value)
    : call(endpoint, 'PUT', `v1/${ROUTES[product]}/${key}`, { Items: { value } });
}

async function write() {
  const beganAt = performance.now();
  let sent = 0;
  let lines = '';
  const flush = () => {
    process.stdout.write(lines);
    lines = '';
  };
  setInterval(flush, 100);
  const client = async () => {
    for (let failures = 0; sent < count && performance.now() - beganAt < seconds * 1000;) {
      const number = sent++;
      const earlyMs = beganAt + (number * 1000) / perSecond - performance.now();
      if (earlyMs > 0) await pause(earlyMs);
      const key = `${prefix}${number % keys}`;
      try {
        await put(endpoints[failures % endpoints.length], key);
        lines += `${key} ${Date.now()}\n`;
      } catch {
        failures += 1;
        await pause(100);
      }
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  flush();
}

async function list() {
  const read = async (...request) => JSON.parse(await call(endpoints[0], ...request));
  const range = { key: btoa(prefix), range_end: btoa(`${prefix}~`), keys_only: true };
  const found = await {
    etcd: async () => (await read('POST', 'v3/kv/range', range)).kvs.map(({ key }) => atob(key)),
    consul: () => read('GET', 'v1/kv/?keys&consistent'),
    vault: async () => (await read('GET', 'v1/secret/?list=true')).data.keys,
    nomad: async () => (await read('GET', 'v1/vars')).map(({ Path }) => Path),
  }[product]();
  process.stdout.write(JSON.stringify(found));
}

await { write, list }[process.argv[2]]();
process.stdout.write('', () => process.exit());
