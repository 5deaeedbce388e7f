import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { text as readText } from 'node:stream/consumers';
import type { MemberReport } from '../../src/engine/model/member-report.ts';

export const PRODUCTS = ['etcd', 'consul', 'nomad', 'vault', 'native'] as const;
export type ProductName = (typeof PRODUCTS)[number];

/** `young`: one member that has taken no snapshot. `lone` and `trio`: one and three members, with snapshots. */
export type Layout = 'young' | 'lone' | 'trio';

/** One server. Every worker has a network of its own, so a member has the same ports in all of them. */
export interface Member {
  readonly at: number;
  readonly layout: Layout;
  readonly directory: string;
  /** What the tool reads in a rescued directory: a recovery may give the member a new identity. */
  readonly rescued?: MemberReport;
}

/** What the members need besides their data, such as an unseal key. */
export type Secrets = Record<string, string>;

/** How to run the servers of one product. A call that the server does not answer properly throws. */
export interface Subject {
  /** The program, or why it cannot be had. */
  program(layout: Layout): { binary: string } | { missing: string };
  /** Writes the member's configuration, and returns the arguments of the program. */
  configure(member: Member): string[];
  /** Prepares the directory of a new member. */
  create?(member: Member): void;
  /** Sets up a new cluster. It is repeated until it succeeds. */
  initialize?(layout: Layout, secrets: Secrets): Promise<void>;
  /** Does what an operator does after each start. It is repeated until the member serves. */
  open?(at: number, secrets: Secrets): Promise<void>;
  /** Sets a key, or deletes it. */
  write(at: number, key: string, value: string | null, secrets: Secrets): Promise<void>;
  /** An index that is not below that of any acknowledged write. */
  lastIndex(at: number, secrets: Secrets): Promise<number>;
  /** The values of the keys, from the member's own state if the product allows that. */
  read(at: number, keys: readonly string[], secrets: Secrets): Promise<Map<string, string>>;
  /** For products that take no snapshot of so few entries by themselves. */
  snapshot?(at: number): Promise<void>;
  /** Files that the server lets grow far ahead of their content. Their unused end is cut off, to save time. */
  readonly preallocated?: RegExp;
  /** Whether the file holds values that have neither a checksum nor a copy in another file. */
  isUnchecked?(file: string, layout: Layout): boolean;
  /** Whether the operator has to tell the tool which server a directory belongs to. */
  readonly needsIds?: boolean;
  /** How long idle servers may take to elect a leader and serve. */
  readonly patienceMs: number;
}

export const membersOf = (layout: Layout): number[] => (layout === 'trio' ? [0, 1, 2] : [0]);
export const nameOf = (at: number): string => `m${at + 1}`;

export function portsOf(at: number): { client: number; peer: number; gossip: number } {
  const client = 21_000 + 10 * at;
  return { client, peer: client + 1, gossip: client + 2 };
}

/** Writes the configuration beside the data directory, and returns its path. */
export function writeConfiguration({ directory }: Member, configuration: object): string {
  const file = path.resolve(`${directory}.json`);
  fs.writeFileSync(file, JSON.stringify(configuration));
  return file;
}

export const CALL_MS = 15_000;

export async function call(
  at: number,
  method: string,
  route: string,
  body?: object | string,
  headers: Record<string, string> = {},
  timeoutMs = CALL_MS,
): Promise<{ status: number; text: string }> {
  const signal = AbortSignal.timeout(timeoutMs);
  const request = http.request({ host: '127.0.0.1', port: portsOf(at).client, path: route, method, headers, signal });
  request.end(typeof body === 'object' ? JSON.stringify(body) : body);
  const [reply] = (await once(
    request.on('error', () => {}),
    'response',
  )) as [http.IncomingMessage];
  return { status: reply.statusCode ?? 0, text: await readText(reply) };
}

/** Like `call`, for an answer that has to be a success. */
export async function ask<T>(...request: Parameters<typeof call>): Promise<T> {
  const { status, text } = await call(...request);
  if (status >= 300) throw new Error(`${request[2]}: ${status} ${text.slice(0, 200)}`);
  return JSON.parse(text || '{}') as T;
}
