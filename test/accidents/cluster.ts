import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { orElse } from '../../src/engine/system/or-else.ts';
import { pause } from '../helpers/pause.ts';
import { KEYS, writesButForOneBit, writesIn } from './history.ts';
import { type Member, nameOf, type Secrets, type Subject } from './subject.ts';
import { isDeepStrictEqual } from 'node:util';

const POLL_MS = 250;
/** Calls become rarer, down to one in this many polls, so that they take little time from a slow server. */
const SLOWEST = 5;
/** Ends the wait for a server that never becomes idle. */
const LIMIT_MS = 240_000;
/** On some damaged files, Consul allocates until the machine has no memory left. */
const MAX_MEMORY_BYTES = 3 * 2 ** 30;
const PROBE = 'probe';

/** What a real server did on its data. */
export type Behaviour =
  /** It took a write, and then showed the result of this many writes. Null is a state that the cluster never had. */
  | { readonly did: 'serves'; readonly writes: number | null; readonly butForOneBit: number | null }
  /** `lacks a majority`: it ran when too many of the others had exited. */
  | { readonly did: 'exits' | 'waits' | 'lacks a majority'; readonly said: string };

/** The processes of some members. */
export class Cluster {
  private readonly servers = new Map<number, ChildServer>();

  constructor(
    private readonly subject: Subject,
    private readonly binary: string,
    private readonly secrets: Secrets,
  ) {}

  start(member: Member): void {
    const env = { PATH: process.env['PATH'], HOME: path.dirname(member.directory) };
    const words = [`--data=${MAX_MEMORY_BYTES}`, this.binary, ...this.subject.configure(member)];
    this.servers.set(member.at, ChildServer.start(nameOf(member.at), 'prlimit', words, { env }));
  }

  async kill(members: readonly number[] = [...this.servers.keys()]): Promise<void> {
    await Promise.all(members.map(async (at) => this.servers.get(at)?.kill()));
    for (const at of members) this.servers.delete(at);
  }

  /** Waits until every member serves or has exited, or until the members have been idle for `patienceMs`. */
  async observe(quorum: number, patienceMs: number): Promise<Map<number, Behaviour>> {
    const seen = new Map<number, Behaviour>();
    const watch = { isOver: false };
    const asking = [...this.servers].map(async ([at, server]) => {
      const probe = crypto.randomUUID();
      let previous: Map<string, string> | undefined;
      for (let calls = 1; !watch.isOver && !server.hasEnded && !seen.has(at); calls++) {
        await pause(POLL_MS * Math.min(Math.ceil(calls / 4), SLOWEST));
        const values = await this.served(at, probe).catch(() => undefined);
        if (values === undefined) continue;
        // Reads also fail during an election. Damage gives the same wrong answers twice.
        const isSettled = writesIn(values) !== null || isDeepStrictEqual(values, previous);
        previous = values;
        if (isSettled && !watch.isOver)
          seen.set(at, { did: 'serves', writes: writesIn(values), butForOneBit: writesButForOneBit(values) });
      }
    });
    const running = (): [number, ChildServer][] => [...this.servers].filter(([, server]) => !server.hasEnded);
    const deadline = performance.now() + LIMIT_MS;
    // On a busy machine a server may wait long for a processor. Only the time in which none wants one is counted.
    for (let idleMs = 0; idleMs < patienceMs && performance.now() < deadline;) {
      if (running().length < quorum || running().every(([at]) => seen.has(at))) break;
      await pause(POLL_MS);
      if (running().some(([, server]) => isBusy(server.pid))) await pause(POLL_MS * 2);
      else idleMs += POLL_MS;
    }
    watch.isOver = true;
    const rest = running().length < quorum ? 'lacks a majority' : 'waits';
    for (const [at, server] of this.servers)
      if (server.hasEnded) seen.set(at, { did: 'exits', said: complaint(server) });
      else if (!seen.has(at)) seen.set(at, { did: rest, said: complaint(server) });
    await this.kill();
    await Promise.all(asking);
    return seen;
  }

  /** A member that shows a new write has applied everything before it. */
  private async served(at: number, probe: string): Promise<Map<string, string> | undefined> {
    const { subject, secrets } = this;
    const key = `${PROBE}-${at}`;
    await subject.open?.(at, secrets);
    await subject.write(at, key, probe, secrets);
    if ((await subject.read(at, [key], secrets)).get(key) !== probe) return undefined;
    const values = [...(await subject.read(at, KEYS, secrets))].filter(([name]) => !name.startsWith(PROBE));
    return new Map(values);
  }
}

/** Whether a thread of the process runs, waits for a processor or waits for the disk. */
function isBusy(pid: number): boolean {
  const isActive = (task: string): boolean =>
    /\) [RD] /.test(fs.readFileSync(`/proc/${pid}/task/${task}/stat`, 'utf8'));
  return orElse(() => fs.readdirSync(`/proc/${pid}/task`).some(isActive), false);
}

/** The line of the server's log that is most likely to say what is wrong. For people only. */
function complaint(server: ChildServer): string {
  const lines = server.outputTail().trim().split('\n');
  const line = lines.find((text) => /panic|fatal/i.test(text)) ?? lines.findLast((text) => /error|warn/i.test(text));
  return (line ?? lines.at(-1) ?? '').slice(0, 300);
}
