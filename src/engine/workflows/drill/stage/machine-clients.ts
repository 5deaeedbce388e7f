import { decodeAnswer, encodeJson, type JsonObject } from '../../../raft/client/json-client.ts';
import { KvClient } from '../../../raft/client/kv-client.ts';
import type { RaftClient } from '../../../raft/client/raft-client.ts';
import type { MachineName } from '../../../raft/native/machine-names.ts';
import { DRILL_PREFIX, type KvPort, marksOf } from '../traffic.ts';

const PAGE_ITEMS = 512;
const NAMESPACE = 'raft-inspector-drill';
const level = { kind: 'linearizable' } as const;

/** What one write left: its name is `<key>/<mark>`, and `index` the entry that made it. */
interface Item {
  readonly name: string;
  readonly index: number;
}

type Ask = (question: JsonObject) => Promise<JsonObject>;

/** How the writes of a drill are said to a machine that speaks JSON. */
interface Dialect {
  add(key: string, name: string, value: string): JsonObject;
  /** The items of one key; null: of all. */
  list(ask: Ask, key: string | null): Promise<Item[]>;
}

const DIALECTS: Readonly<Record<Exclude<MachineName, 'kv'>, Dialect>> = {
  jobs: {
    add: (_key, job, payload) => ({ op: 'add', job, payload }),
    list: (ask, key) => allPages(ask, key, 'jobs', 'id'),
  },
  config: {
    add: (_key, key, value) => ({ op: 'set', key, value }),
    list: (ask, key) => allPages(ask, key, 'items', 'key'),
  },
  registry: {
    add: (service, id) => ({ op: 'register', ns: NAMESPACE, service, id, address: '' }),
    async list(ask, key) {
      const names =
        key === null ? Object.keys((await ask({ op: 'services', ns: NAMESPACE }))['services'] ?? {}) : [key];
      const items: Item[] = [];
      for (const service of names) {
        const { instances } = await ask({ op: 'health', ns: NAMESPACE, service });
        for (const { id, created } of instances as { id: string; created: number }[])
          items.push({ name: id, index: created });
      }
      return items;
    },
  },
};

/** The clients of a drill. With `kv` they append to values; with the others they add jobs, values or instances. */
export function machineClients(machine: MachineName, client: RaftClient): KvPort {
  if (machine === 'kv') return kvClients(client);
  const dialect = DIALECTS[machine];
  const read = async (key: string | null, timeoutMs: number) => {
    let index = 0;
    const items = await dialect.list(async (question) => {
      const answer = await client.query(encodeJson(question), { level, timeoutMs });
      index = answer.index;
      return decodeAnswer(answer.result, 'question');
    }, key);
    return { index, state: marksByKey(items) };
  };
  return {
    async append(key, mark, value, timeoutMs) {
      const command = dialect.add(key, `${key}/${mark}`, Buffer.from(value).toString());
      const { index, result } = await client.propose(encodeJson(command), { timeoutMs });
      decodeAnswer(result, 'command'); // a refusal ends the drill
      return index;
    },
    async read(key, timeoutMs) {
      const { index, state } = await read(key, timeoutMs);
      return { marks: state.get(key) ?? null, index };
    },
    readAll: async (timeoutMs) => (await read(null, timeoutMs)).state,
    close: () => client.close(),
  };
}

function kvClients(client: RaftClient): KvPort {
  const kv = new KvClient(client);
  return {
    append: async (key, _mark, value, timeoutMs) => (await kv.append(Buffer.from(key), value, { timeoutMs })).revision,
    async read(key, timeoutMs) {
      const { found, index } = await kv.get(Buffer.from(key), { level, timeoutMs });
      return { marks: found === null ? null : marksOf(found.value), index };
    },
    async readAll(timeoutMs) {
      const state = new Map<string, string[]>();
      const pairs = kv.range(Buffer.from(DRILL_PREFIX), { level, timeoutMs, pageItems: PAGE_ITEMS });
      for await (const { key, value } of pairs) state.set(Buffer.from(key).toString('utf8'), marksOf(value));
      return state;
    },
    close: () => client.close(),
  };
}

async function allPages(ask: Ask, key: string | null, list: string, name: string): Promise<Item[]> {
  const items: Item[] = [];
  for (;;) {
    const page = await ask({ op: 'list', prefix: key === null ? DRILL_PREFIX : `${key}/`, after: items.at(-1)?.name });
    for (const item of page[list] as JsonObject[])
      items.push({ name: String(item[name]), index: Number(item['index']) });
    if (page['more'] !== true) return items;
  }
}

function marksByKey(items: readonly Item[]): Map<string, string[]> {
  const state = new Map<string, string[]>();
  for (const { name } of items.toSorted((a, b) => a.index - b.index)) {
    const key = name.slice(0, name.lastIndexOf('/'));
    state.set(key, [...(state.get(key) ?? []), name.slice(key.length + 1)]);
  }
  return state;
}
