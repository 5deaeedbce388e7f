import { encodeJson, type JsonObject } from '../client/json-client.ts';
import {
  type Instance,
  instanceKey,
  instancesKey,
  MAX_LISTED,
  serviceKey,
  serviceOfKey,
} from '../machines/registry/registry-program.ts';
import { foldCase, newestChange, spellingsOf } from '../machines/registry/registry-reads.ts';
import type { Steps } from '../machines/table/stepped-reads.ts';
import { markOfRow, type View } from './backend.ts';
import { HttpError } from './http-server.ts';
import { type Entry, toCatalogEntry, toChecks, toEntry, toHealthEntry, toNode } from './registry-entries.ts';
import type { Rendered } from './reply-cache.ts';

const MAX_ANSWER_BYTES = 24 * 1024 * 1024;
const MAX_NAMES = 100_000;

const SHAPES = {
  health: (entry: Entry) => [toHealthEntry(entry)],
  catalog: (entry: Entry) => [toCatalogEntry(entry)],
  checks: toChecks,
};

interface Selection {
  readonly ns: string;
  readonly passing?: boolean;
  readonly tag?: readonly string[];
}

function healthQuestion(service: string, { ns, passing = false, tag = [] }: Selection): JsonObject {
  return { op: 'health', ns, service, passing, tags: tag };
}

/** The instances of a service. Its name and the tags match in any case. */
export function serviceView(name: keyof typeof SHAPES, service: string, selection: Selection): View {
  const { ns, passing = false, tag = [] } = selection;
  return {
    name,
    question: healthQuestion(service, selection),
    mark: markOfRow(serviceKey(ns, service)),
    async render(steps) {
      const wanted = tag.map(foldCase);
      const spellings = await spellingsOf(steps, ns, service);
      const index = spellings.reduce(
        (max, other) => Math.max(max, steps.rows.revisionOf(serviceKey(ns, other)) ?? 0),
        0,
      );
      const prefixes = spellings.map((other) => instanceKey(ns, other));
      const { services, ...list } = await listInstances(steps, prefixes, (entry) => {
        if (passing && entry.checks.some(({ status }) => status !== 'passing')) return [];
        const tags = entry.tags.map(foldCase);
        return wanted.every((one) => tags.includes(one)) ? SHAPES[name](entry) : [];
      });
      const others = services.filter((other) => other !== service);
      return { ...list, index, reveals: others.map((other) => encodeJson(healthQuestion(other, selection))) };
    },
  };
}

/** The checks of a namespace that have a status, or all of them for `any`. */
export function stateView(ns: string, state: string): View {
  return namespaceView(`state ${state}`, ns, (steps) =>
    listNamespace(steps, ns, (entry) => toChecks(entry).filter(({ Status }) => state === 'any' || state === Status)),
  );
}

export function nodesView(ns: string): View {
  return namespaceView('nodes', ns, (steps) => {
    const seen = new Set<string>();
    return listNamespace(steps, ns, (entry) => {
      const node = toNode(entry);
      if (seen.has(node.Node)) return [];
      seen.add(node.Node);
      return [node];
    });
  });
}

export function servicesView(ns: string): View {
  return namespaceView('services', ns, async (steps) => {
    const services = new Map<string, Set<string>>();
    let [names, bytes] = [0, 0];
    const counted = (name: string): string => {
      if (++names <= MAX_NAMES && (bytes += Buffer.byteLength(JSON.stringify(name))) <= MAX_ANSWER_BYTES) return name;
      throw new HttpError(
        422,
        `the services and tags exceed ${MAX_NAMES} names or ${MAX_ANSWER_BYTES} bytes: ask for one service`,
      );
    };
    for await (const { key, value } of steps.range<Instance>(instancesKey(ns))) {
      const service = serviceOfKey(key);
      const tags = services.get(service) ?? new Set();
      if (!services.has(service)) services.set(counted(service), tags);
      for (const tag of value.tags) if (!tags.has(tag)) tags.add(counted(tag));
    }
    const parts: string[] = [];
    for (const [service, tags] of services) {
      parts.push(`${JSON.stringify(service)}:${JSON.stringify([...tags].sort())}`);
      await steps.pause();
    }
    return { body: Buffer.from(`{${parts.join()}}`) };
  });
}

type Content = Omit<Rendered, 'index'>;
/** Returns the items that an instance adds to a list. */
type Show = (entry: Entry) => readonly object[];

function namespaceView(name: string, ns: string, read: (steps: Steps) => Promise<Content>): View {
  const mark = serviceKey(ns, '');
  return {
    name,
    question: { op: 'services', ns },
    mark,
    render: async (steps) => ({ index: await newestChange(steps, mark), ...(await read(steps)) }),
  };
}

async function listNamespace(steps: Steps, ns: string, show: Show): Promise<Content> {
  const { services, ...list } = await listInstances(steps, [instancesKey(ns)], show);
  return { ...list, reveals: services.map((service) => encodeJson(healthQuestion(service, { ns }))) };
}

async function listInstances(steps: Steps, prefixes: readonly string[], show: Show) {
  const parts: string[] = [];
  const services = new Set<string>();
  let bytes = 0;
  const list = (isTruncated: boolean) => ({
    body: Buffer.from(`[${parts.join()}]`),
    isTruncated,
    services: [...services],
  });
  for (const prefix of prefixes) {
    for await (const { key, value, revision } of steps.range<Instance>(prefix)) {
      const entry = toEntry(serviceOfKey(key), value, revision);
      const part = JSON.stringify(show(entry)).slice(1, -1);
      if (part === '') continue;
      if (parts.length === MAX_LISTED || (bytes += Buffer.byteLength(part)) > MAX_ANSWER_BYTES) return list(true);
      parts.push(part);
      services.add(entry.service);
    }
    await steps.pause();
  }
  return list(false);
}
