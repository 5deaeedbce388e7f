import fs from 'node:fs';
import type { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { copyTree } from '../helpers/copy-tree.ts';
import { pause } from '../helpers/pause.ts';
import type { Content, Ledger } from './ledger.ts';

/** How a base member is written. */
export interface Recipe {
  readonly product: 'etcd' | 'vault';
  /** Of etcd. */
  readonly minor?: '3.4' | '3.5';
  readonly workload: 'plain' | 'large values' | 'kubernetes' | 'authentication';
  readonly writes: number;
  /** The share of the writes that the log still holds at the end. */
  readonly logged: number;
  readonly killed: 'idle' | 'under load';
}

/** What a server and its clients leave behind, besides the data directory. */
export interface Written {
  readonly ledger: Ledger;
  /** Those of this throwaway server, such as its unseal key. */
  readonly secrets: Record<string, string>;
}

/** An undamaged member. `directory` has its data in `data`, and the earlier content of its pages in `before`. */
export interface Base extends Written {
  readonly name: string;
  readonly recipe: Recipe;
  readonly directory: string;
}

export type Served = Content | { readonly failure: string };

export interface Subject {
  /** The bbolt files, relative to the data directory. */
  readonly files: readonly string[];
  missing(): string | null;
  /** Lets a new server write `data`, and kills it. Returns the earlier pages of each of `files` too. */
  write(recipe: Recipe, data: string, random: () => number): Promise<Written & { before: Buffer[] }>;
  /** Starts the real server on `data`, which it changes, reads everything, and tries a write. */
  serve(base: Base, data: string): Promise<Served>;
  /** Returns a function that says whether the log in `data` holds the write with this revision or index. */
  readLogged(base: Base, data: string): (at: number) => boolean;
}

/** The server has ended, or has said that it cannot go on. */
export class ServerFailure extends Error {}

const START_MS = 90_000;

/** Repeats `attempt` until it returns. `fatal` matches output after which the server never serves. */
export async function whenServing<T>(server: ChildServer, attempt: () => Promise<T>, fatal?: RegExp): Promise<T> {
  for (const deadline = Date.now() + START_MS; ; await pause(50)) {
    try {
      return await attempt();
    } catch (error) {
      if (error instanceof ServerFailure) throw error;
      const output = server.outputTail();
      const said = fatal?.exec(output)?.[0];
      if (said !== undefined) throw new ServerFailure(said);
      const lastWords = /^.*(?:panic|fatal|fault address| C \| ).*$/im.exec(output)?.[0] ?? output.trim().slice(-300);
      if (server.hasEnded) throw new ServerFailure(`it ended: ${lastWords}`);
      if (Date.now() > deadline) throw new ServerFailure(`it does not serve: ${String(error)}: ${lastWords}`);
    }
  }
}

/** Runs `work`, and kills the server in any case. */
export async function servedBy(server: ChildServer, work: () => Promise<Content>): Promise<Served> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof ServerFailure)) throw error;
    return { failure: error.message.slice(0, 400) };
  } finally {
    await server.kill();
  }
}

/** The servers allocate their files far ahead, so the copy is sparse. */
export function copyData(from: string, to: string): string {
  fs.rmSync(to, { recursive: true, force: true });
  copyTree(from, to);
  return to;
}

export const between = (from: number, to: number, random: () => number): number =>
  from + Math.floor(random() * (to - from + 1));

/** Text that no other write has, and in which a misplaced piece shows. */
export function makeValue(serial: number, bytes: number): string {
  let text = '';
  for (let piece = 0; text.length < bytes; piece++) text += `"field-${serial}-${piece}":"value of write ${serial}",`;
  return text.slice(0, Math.max(bytes, 24));
}

const WRITERS = 4;

/** Lets several clients write at once, each to its own keys, and kills the server in the midst of that. */
export async function killUnderLoad(
  server: ChildServer,
  writes: number,
  write: (writer: number) => Promise<void>,
): Promise<void> {
  let left = writes;
  async function keepWriting(writer: number): Promise<void> {
    try {
      while (--left > 0) await write(writer);
      await server.kill();
    } catch (error) {
      if (left > 0) throw error;
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => keepWriting(writer)));
}
