import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { once } from 'node:events';
import { EXIT, type ExitCode, InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import {
  readLabFile,
  requireSupervisor,
  isAlive,
  isLabRunning,
  labPaths,
  stoppedStatus,
  writeLabFile,
} from './lab-file.ts';
import { type CheckedOrder, type LabStatus, type Order, orderSchema, type Reply, type ReplyError } from './orders.ts';
import { hasProc, readProcFile } from '../../system/proc.ts';
import { runSync } from '../../system/process.ts';
import { waitUntil } from '../../system/wait.ts';
import { explainDenial } from '../../system/denial.ts';

const EXIT_TIMEOUT_MS = 15_000;

/** Stops the practice cluster in `dir`, and with `purge` removes the directory. Returns the status it had before. */
export async function labDown(
  dir: string,
  purge: 'purge' | 'keep',
): Promise<{ readonly before: LabStatus; readonly wasRunning: boolean; readonly isPurged: boolean }> {
  const lab = readLabFile(dir);
  const { supervisor } = lab;
  let before = stoppedStatus(dir, lab);
  if (supervisor !== null && isLabRunning(dir)) {
    before = await giveOrder(dir, { kind: 'down' });
    await waitUntilExited([supervisor.pid]);
  } else if (supervisor !== null) {
    const left = leftovers(dir);
    for (const pid of left) process.kill(pid, 'SIGKILL');
    await waitUntilExited(left);
    writeLabFile(dir, { ...lab, supervisor: null, members: lab.members.map((member) => ({ ...member, pid: null })) });
  }
  if (purge === 'purge') fs.rmSync(dir, { recursive: true, force: true });
  return { before, wasRunning: supervisor !== null, isPurged: purge === 'purge' };
}

async function waitUntilExited(pids: readonly number[]): Promise<void> {
  if (await waitUntil(() => !pids.some(isAlive), { timeoutMs: EXIT_TIMEOUT_MS, intervalMs: 10 })) return;
  throw new Error(`processes ${pids.filter(isAlive).join(', ')} did not exit`);
}

/** Finds members that outlived their supervisor, because they were paused when it was killed. */
export function leftovers(dir: string): number[] {
  return readLabFile(dir).members.flatMap(({ id, pid }) => {
    if (pid === null || !isAlive(pid)) return [];
    const commandLine = hasProc()
      ? (readProcFile('/proc', String(pid), 'cmdline') ?? '')
      : runSync('ps', ['-ww', '-o', 'command=', '-p', String(pid)], { timeoutMs: 2000 }).stdout;
    return commandLine.includes(labPaths.config(path.resolve(dir), id)) ? [pid] : [];
  });
}

const MAX_LINE_BYTES = 4 * 1024 * 1024;

/** The supervisor accepted an order but could not carry it out. The code and exit code are those of the cause. */
export class LabOrderError extends InspectorError {
  constructor(
    readonly code: string,
    message: string,
    hint: string,
    readonly exitCode: ExitCode,
  ) {
    super(message, hint);
  }
}

/**
 * Sends an order to the lab's supervisor, and waits until it has been carried out.
 * @throws {RefusedError} `lab-down` when no supervisor is running. The supervisor's own errors are passed on.
 */
export async function giveOrder(dir: string, order: Order, timeoutMs = 60_000): Promise<LabStatus> {
  const supervisor = requireSupervisor(dir, readLabFile(dir));
  const reply = await request(supervisor.socket, order, timeoutMs);
  if (reply.ok) return reply.status;
  const { kind, rule, message, hint, exit } = reply.error;
  if (kind === 'usage') throw new UsageError(message, hint);
  if (kind === 'refused') throw new RefusedError(rule, message, hint);
  throw new LabOrderError(rule, message, hint, exit);
}

function request(socketPath: string, order: Order, timeoutMs: number): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const socket = net.connect(socketPath);
    let text = '';
    const fail = (problem: string, cause?: Error): void => {
      socket.destroy();
      const hint = "See its log: log/supervisor.log in the lab's directory";
      reject(new UnreachableError(`the lab's supervisor ${problem}`, hint, { cause }));
    };
    socket.setTimeout(timeoutMs, () => fail(`did not answer within ${timeoutMs} ms`));
    socket.setEncoding('utf8');
    socket.on('connect', () => socket.end(`${JSON.stringify(order)}\n`));
    socket.on('data', (piece: string) => {
      text += piece;
      if (text.length > MAX_LINE_BYTES) fail('sent an answer that is too long');
    });
    socket.on('error', (error: NodeJS.ErrnoException) =>
      fail(`cannot be reached (${error.code ?? error.message})`, error),
    );
    socket.on('end', () => {
      try {
        resolve(JSON.parse(text) as Reply);
      } catch {
        fail('ended before it answered');
      }
    });
  });
}

/** The supervisor's end of the socket. Each connection carries one order. The file mode keeps other users out. */
export class ControlServer {
  private readonly server = net.createServer({ allowHalfOpen: true }, (socket) => this.serve(socket));

  constructor(private readonly carryOut: (order: CheckedOrder) => Promise<LabStatus>) {}

  async listen(socketPath: string): Promise<void> {
    fs.rmSync(socketPath, { force: true });
    await once(this.server.listen(socketPath), 'listening');
    fs.chmodSync(socketPath, 0o600);
  }

  close(): void {
    this.server.close();
  }

  private serve(socket: net.Socket): void {
    let text = '';
    let isTaken = false;
    socket.setEncoding('utf8');
    socket.on('error', () => undefined); // the client has disconnected
    socket.on('end', () => {
      if (!isTaken) socket.end(); // it was not an order
    });
    socket.on('data', (piece: string) => {
      text += piece;
      if (text.length > MAX_LINE_BYTES) socket.destroy();
      const end = text.indexOf('\n');
      if (end === -1 || isTaken) return;
      isTaken = true;
      void this.answer(text.slice(0, end)).then((reply) => socket.end(`${JSON.stringify(reply)}\n`));
    });
  }

  private async answer(line: string): Promise<Reply> {
    try {
      return { ok: true, status: await this.carryOut(orderSchema.parse(JSON.parse(line))) };
    } catch (error) {
      return { ok: false, error: toReplyError(explainDenial(error)) };
    }
  }
}

function toReplyError(error: unknown): ReplyError {
  if (!(error instanceof InspectorError)) {
    const message = error instanceof Error ? error.message : String(error);
    return { kind: 'failed', rule: 'BUG', message, hint: '', exit: EXIT.bug };
  }
  const { code, message, hint, exitCode: exit } = error;
  if (error instanceof RefusedError) return { kind: 'refused', rule: error.rule, message: error.reason, hint, exit };
  return { kind: error instanceof UsageError ? 'usage' : 'failed', rule: code, message, hint, exit };
}
