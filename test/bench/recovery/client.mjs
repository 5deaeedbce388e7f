// The cluster's client in the recovery benchmark. It has its own machine, so that it does not count for the laptop.
// Usage: client.mjs fill BYTES ENDPOINT... | watch SURVIVOR ENDPOINT... | count ENDPOINT...
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import http2 from 'node:http2';
import https from 'node:https';
import { setTimeout as pause } from 'node:timers/promises';

const VALUE_BYTES = 7000;
const read = (name) => fs.readFileSync(`/etc/etcd/${name}`);
const tls = { ca: read('ca.crt'), cert: read('member.crt'), key: read('member.key') };
const agent = new https.Agent({ ...tls, keepAlive: true });
const base64 = (text) => Buffer.from(text).toString('base64');

function call(endpoint, route, body = {}, timeoutMs = 60_000) {
  return new Promise((resolve, reject) => {
    const options = { method: 'POST', agent, signal: AbortSignal.timeout(timeoutMs) };
    const request = https.request(`${endpoint}/v3/${route}`, options, (response) => {
      const answer = response.toArray().then((chunks) => Buffer.concat(chunks).toString());
      resolve(
        answer.then((text) => (response.statusCode === 200 ? JSON.parse(text) : Promise.reject(new Error(text)))),
      );
    });
    request.on('error', reject).end(JSON.stringify(body));
  });
}

/** A field of a protobuf message, of less than 16 KiB. */
function field(number, bytes) {
  const { length } = bytes;
  return [Buffer.of((number << 3) | 2, ...(length < 128 ? [length] : [(length & 127) | 128, length >> 7])), bytes];
}

/** Writes through gRPC, because etcd's JSON gateway is too slow to fill a large database. */
function put(session, key, value) {
  const frame = Buffer.concat([Buffer.alloc(5), ...field(1, Buffer.from(key)), ...field(2, value)]);
  frame.writeUInt32BE(frame.length - 5, 1);
  const headers = { ':method': 'POST', ':path': '/etcdserverpb.KV/Put', 'content-type': 'application/grpc' };
  return new Promise((resolve, reject) => {
    let answer = {};
    const take = (more) => (answer = { ...answer, ...more });
    const stream = session.request(headers).on('response', take).on('trailers', take).on('error', reject);
    stream
      .on('close', () => resolve(answer))
      .resume()
      .end(frame);
  }).then(async (answer) => {
    if (answer['grpc-status'] === '0') return;
    if (!/too many requests|timed out|leader/.test(answer['grpc-message'])) throw new Error(answer['grpc-message']);
    await pause(100);
    await put(session, key, value);
  });
}

/** Starts an attempt every 50 ms, without waiting for earlier ones, and returns the time of the first success. */
async function firstSuccess(attempt) {
  const times = [];
  while (times.length === 0) {
    attempt().then(
      (isDone) => isDone && times.push(Date.now()),
      () => {},
    );
    await pause(50);
  }
  return times[0];
}

const actions = {
  async fill(bytes, ...endpoints) {
    const session = http2.connect(endpoints[0], tls);
    const size = async () => Number((await call(endpoints[0], 'maintenance/status')).dbSize);
    let keys = 0;
    // Each batch fills a part of what is missing, so that the last one does not overshoot.
    for (let missing = Number(bytes); missing > 0; missing = Number(bytes) - (await size())) {
      const end = keys + Math.ceil(missing / (4 * VALUE_BYTES)) + 64;
      const write = async () => {
        while (keys < end) await put(session, `data/${keys++}`, randomBytes(VALUE_BYTES));
      };
      await Promise.all(Array.from({ length: 256 }, write));
      // etcd commits its database every 100 ms.
      await pause(150);
    }
    session.close();
    return keys;
  },

  /** Also waits until each member has applied all writes. */
  count(...endpoints) {
    const range = { key: base64('data/'), range_end: base64('data0'), count_only: true };
    return Promise.all(endpoints.map(async (endpoint) => Number((await call(endpoint, 'kv/range', range)).count)));
  },

  async watch(survivor, ...endpoints) {
    console.error('watching');
    const key = base64('probe');
    const writes = [];
    const write = () => {
      const done = call(survivor, 'kv/put', { key }, 1000).then(Date.now, () => null);
      writes.push(done);
      return done;
    };
    const firstWriteAt = await firstSuccess(write);
    const writer = setInterval(write, 50);
    const fullStrengthAt = await firstSuccess(async () => {
      const { members } = await call(survivor, 'cluster/member/list', {}, 1000);
      if (members.filter(({ isLearner, name }) => name && !isLearner).length !== endpoints.length) return false;
      return Promise.all(endpoints.map((endpoint) => call(endpoint, 'kv/range', { key }, 1000)));
    });
    clearInterval(writer);
    const times = await Promise.all([...writes, write()]);
    // The first success of a write that was sent after the last one that failed.
    const steadyAt = Math.min(...times.slice(times.lastIndexOf(null) + 1), Date.now());
    return { firstWriteAt, steadyAt, fullStrengthAt };
  },
};

const [action, ...words] = process.argv.slice(2);
console.log(JSON.stringify(await actions[action](...words)));
agent.destroy();
