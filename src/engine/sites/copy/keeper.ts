// This end of shell/keeper.sh, which describes the lines.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import type net from 'node:net';
import path from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { UnreachableError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { listTree } from '../../system/tree.ts';
import type { HostResult, HostRunOptions } from '../host.ts';
import type { CopyEnd, CopyJob, PlacedServer } from './place.ts';

const PING_MS = 3000;
/** A keeper that cannot be told to end does so by itself. */
const END_MS = 15_000;
const BLOCK_BYTES = 65_536;
/** The keeper hears nothing while a piece is under way, so even a slow link has to carry one in a few seconds. */
const PIECE_BYTES = 4 * BLOCK_BYTES;
const ZEROS = Buffer.alloc(PIECE_BYTES);
const LOG = '0';

type Receiver = Pick<net.Socket, 'destroySoon'> & { write(bytes: Buffer): unknown; destroy(): unknown };

/** Returns bytes as one word for `printf %b`. */
export function escapeBytes(bytes: Buffer): string {
  const escape = (character: string): string => `\\0${character.charCodeAt(0).toString(8).padStart(3, '0')}`;
  return bytes.toString('latin1').replaceAll(/[^!-[\]-~]/g, escape);
}

export class Keeper implements PlacedServer {
  readonly ended: Promise<CopyEnd>;
  private end: CopyEnd | null = null;
  private endWith!: (end: CopyEnd) => void;
  private readonly input = new PassThrough();
  private readonly awaited = new Map<string, () => void>();
  private readonly sockets = new Map<string, Receiver>();
  private connections = 0;
  private readonly abort = new AbortController();
  private readonly finished: Promise<unknown>;
  private readonly isReady = this.hear('ready');

  /** @param run Runs the script with these streams. */
  constructor(
    run: (options: HostRunOptions) => Promise<HostResult>,
    private readonly job: CopyJob,
  ) {
    this.ended = new Promise<CopyEnd>((resolve) => (this.endWith = (end) => resolve((this.end ??= end))));
    let unfinished = '';
    const write = (chunk: Buffer, _encoding: unknown, done: () => void): void => {
      const lines = (unfinished + chunk.toString()).split('\n');
      unfinished = lines.pop() ?? '';
      for (const line of lines) this.take(line);
      done();
    };
    const output = new Writable({ write }).on('error', () => undefined);
    const timer = setInterval(() => this.say('ping'), PING_MS).unref();
    this.input.on('error', () => undefined);
    this.finished = run({ input: this.input, output, signal: this.abort.signal, mayLeaveProcesses: true })
      .then(
        ({ code, stderr }) => printable(stderr.trim().split('\n').at(-1) || `its script exited with ${code}`),
        (error: Error) => error.message,
      )
      .then((loss) => {
        clearInterval(timer);
        this.endWith({ loss });
        for (const socket of this.sockets.values()) socket.destroy();
      });
  }

  /** @throws {UnreachableError} If the keeper ends first. */
  async awaitReady(): Promise<void> {
    await this.unlessEnded(this.isReady);
  }

  /** Sends the files, and lets the script start the server. @throws {UnreachableError} If the keeper ends first. */
  async load(): Promise<void> {
    const { directory, onSent } = this.job;
    const entries = listTree(directory);
    const totalBytes = entries.reduce((sum, { facts }) => sum + (facts.kind === 'file' ? facts.bytes : 0), 0);
    let sentBytes = 0;
    await this.awaitReady();
    for (const { path: name, facts } of entries) {
      if (facts.kind === 'directory') this.say(`directory ${name}`);
      else await this.sendFile(name, facts.bytes, (bytes) => onSent((sentBytes += bytes), totalBytes));
    }
    const hasStarted = this.hear('started');
    this.say('start');
    await this.unlessEnded(hasStarted);
  }

  carry(socket: net.Socket, port: number): void {
    if (this.end !== null || socket.destroyed) return void socket.destroy();
    const id = String((this.connections += 1));
    this.sockets.set(id, socket);
    this.say(`open ${id} ${port}`);
    socket.on('data', (bytes: Buffer) => this.say(`send ${id} ${escapeBytes(bytes)}`));
    socket.once('close', () => {
      this.sockets.delete(id);
      this.say(`close ${id}`);
    });
    socket.resume();
  }

  async fetch(name: string): Promise<void> {
    const file = fs.createWriteStream(path.join(this.job.directory, name), { mode: 0o600 });
    const digest = createHash('sha256');
    let expected = '';
    const receive = async (): Promise<void> => {
      await this.ask('fetch', name, (bytes) => file.write(bytes, () => digest.update(bytes)));
      file.end();
    };
    await Promise.all([finished(file), receive(), this.ask('hash', name, (bytes) => (expected += bytes.toString()))]);
    if (!expected.startsWith(digest.digest('hex'))) throw new UnreachableError(`${name} did not arrive whole`, '');
  }

  /** The same, for a server that runs in another container, and whose end the keeper does not see. */
  beside(ended: Promise<CopyEnd>): PlacedServer {
    return { ended: Promise.race([this.ended, ended]), carry: this.carry.bind(this), fetch: this.fetch.bind(this) };
  }

  /** Resolves when the script has ended, or has been given up. */
  async close(): Promise<void> {
    const timer = setTimeout(() => this.abort.abort(), END_MS);
    this.input.end();
    await this.finished;
    clearTimeout(timer);
  }

  private async sendFile(name: string, bytes: number, onPiece: (bytes: number) => void): Promise<void> {
    this.say(`file ${bytes} ${name}`);
    const file = await fs.promises.open(path.join(this.job.directory, name));
    try {
      for (let at = 0; at < bytes; at += PIECE_BYTES) {
        const { buffer, bytesRead } = await file.read(Buffer.alloc(PIECE_BYTES), 0, PIECE_BYTES, at);
        onPiece(bytesRead);
        if (buffer.equals(ZEROS)) continue;
        this.say(`put ${bytesRead} ${at / BLOCK_BYTES} ${name}`);
        if (!this.input.write(buffer.subarray(0, bytesRead))) await this.unlessEnded(once(this.input, 'drain'));
      }
    } finally {
      await file.close();
    }
  }

  /** Resolves when the answer or the script has ended. */
  private async ask(verb: string, name: string, write: Receiver['write']): Promise<void> {
    const id = String((this.connections += 1));
    const answer = new Promise<void>((end) => this.sockets.set(id, { write, destroySoon: end, destroy: end }));
    this.say(`${verb} ${id} ${name}`);
    await Promise.race([answer, this.finished]);
    this.sockets.delete(id);
  }

  private say(line: string): void {
    if (this.input.writable) this.input.write(`${line}\n`);
  }

  private hear(word: string): Promise<void> {
    return new Promise((resolve) => this.awaited.set(word, resolve));
  }

  private async unlessEnded(step: Promise<unknown>): Promise<void> {
    await Promise.race([step.catch(() => this.ended), this.ended]);
    if (this.end !== null && 'loss' in this.end) throw new UnreachableError(this.end.loss, '');
  }

  private take(line: string): void {
    const [word = '', id = '', text = ''] = line.split(' ');
    if (word === 'data' && id === LOG) this.job.onLog(Buffer.from(text, 'base64'));
    else if (word === 'data') this.sockets.get(id)?.write(Buffer.from(text, 'base64'));
    else if (word === 'closed') this.sockets.get(id)?.destroySoon();
    else if (word === 'ended') this.endWith({ code: Number(id) });
    else if (word === 'failed') this.endWith({ loss: printable(line.slice(word.length + 1)) });
    else this.awaited.get(word)?.();
  }
}
