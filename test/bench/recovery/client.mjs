// The cluster's client in the recovery benchmark. It has its own machine, so that it does not count for the laptop.
// Usage: client.mjs fill BYTES ENDPOINT... | watch SURVIVOR ENDPOINT... | count ENDPOINT...
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import https from 'node:https';
import { setTimeout as pause } from 'node:timers/promises';

const VALUE_BYTES = 7000;
const read = (name) => fs.readFileSync(`/etc/etcd/${name}`);
const agent = new https.Agent({
  ca: read('ca.crt'),
  cert: read('member.crt'),
  key: read('member.key'),
  keepAlive: true,
});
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
    let keys = 0;
    const put = () => {
      const pair = { key: base64(`data/${keys++}`), value: base64(randomBytes(VALUE_BYTES)) };
      return call(endpoints[keys % endpoints.length], 'kv/put', pair);
    };
    const size = async () => Number((await call(endpoints[0], 'maintenance/status')).dbSize);
    do await Promise.all(Array.from({ length: 64 }, put));
    while ((await size()) < Number(bytes));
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
    const firstWriteAt = await firstSuccess(() => call(survivor, 'kv/put', { key }, 1000));
    const fullStrengthAt = await firstSuccess(async () => {
      const { members } = await call(survivor, 'cluster/member/list', {}, 1000);
      if (members.filter(({ isLearner, name }) => name && !isLearner).length !== endpoints.length) return false;
      return Promise.all(endpoints.map((endpoint) => call(endpoint, 'kv/range', { key }, 1000)));
    });
    return { firstWriteAt, fullStrengthAt };
  },
};

const [action, ...words] = process.argv.slice(2);
console.log(JSON.stringify(await actions[action](...words)));
agent.destroy();
