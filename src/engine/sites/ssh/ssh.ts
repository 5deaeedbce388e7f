import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import fs from 'node:fs';
import type net from 'node:net';
import { UsageError } from '../../errors.ts';
import { MACHINE_ABILITIES } from '../abilities.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { listenPrivately, type PrivateListener } from '../../system/private-listener.ts';
import { run } from '../../system/process.ts';
import { sleep } from '../../system/wait.ts';
import { type Host, HostError, type HostResult, type HostRunOptions, type Reach } from '../host.ts';
import { discard, handlesOf, IdleShells, isOpen } from '../idle-shells.ts';
import { lockWithScripts } from '../script-lock.ts';
import { checkCall, LINE_RUNNER, runScript, type ScriptCall, type Unfinished } from '../script.ts';
import { CallStreams } from './call-streams.ts';
import { SessionLimit } from './session-limit.ts';
import { nameSystemWithoutSsh } from './ssh-absent.ts';
import {
  explainFailure,
  hasTimedOut,
  tooFewSessions,
  type TriedRoute,
  wasRefusedSession,
  wasTurnedAway,
} from './ssh-faults.ts';
import { borrowingArgs, parseRoute, patientSeconds } from './ssh-route.ts';
import { sudoPasswords } from '../sudo-password.ts';
import { type SessionEnd, SudoSessions } from './sudo-sessions.ts';
import { newSocketPath, tether } from '../tether.ts';
import type { Transport } from '../transport.ts';
import { tryConnection } from '../try-connection.ts';
import { withSudo } from '../../model/command.ts';

const TARGET = /^(?:(\w[\w.@\\$-]*)@)?(?:(\w[\w.-]*)|\[([\da-f:.]+(?:%[\w.-]+)?)\]|([\da-f]*:[\da-f]*:[\da-f:.]*))$/i;
/** For the first try. The ssh configuration is read only if that runs out, so a host that answers is not delayed. */
const CONNECT_SECONDS = 5;
/** A host that has used up a second try gets no other for this long, so that a command waits for it only once. */
const NO_SECOND_TRY_MS = 60_000;
/** Added to the time for connecting. Name services, hardware keys and login files can be slow. */
const LOGIN_MS = 30_000;
const LOGIN_ATTEMPTS = 4;
/** `Match exec` may run a slow program while ssh reads its configuration. */
const CONFIGURATION_MS = 10_000;
/** How long the operator's shared connection gets to say that it is there. */
const CHECK_MS = 2000;
/** How long a host gets to refuse a forwarding. After that, it is waiting for the address. */
const FORWARD_PROBE_MS = 1000;
/** How long the connection of a probe waits for the client on whose behalf it was made. */
const SPARE_MS = 500;
const OPTIONS = [
  'BatchMode=yes',
  'ConnectionAttempts=1',
  // A connection that has gone silent ends after 12 s.
  'ServerAliveInterval=3',
  'ServerAliveCountMax=3',
  // Settings for interactive logins would get in the way, and a quieter level would hide why a login failed.
  'ClearAllForwardings=yes',
  'ForwardX11=no',
  'PermitLocalCommand=no',
  'RemoteCommand=none',
  'LogLevel=INFO',
].flatMap((option) => ['-o', option]);

/** The way to a host after a successful login. */
interface Link {
  /** The arguments with which ssh uses it. */
  readonly args: readonly string[];
  /** The process that holds the shared connection, if it is ours. */
  readonly master: ChildProcessWithoutNullStreams | null;
  /** Set if the operator has opened the connection. */
  readonly isBorrowed?: true;
}

type SshCall = ScriptCall & { readonly usesSudo: boolean };

/** Machines that the operator's `ssh` reaches, and on which `sudo` leads to root. */
export const SSH: Transport = {
  scheme: null,
  open: sshHost,
  splitPlace: () => null,
  lock: lockWithScripts,
  formatCommand(target, line, streams) {
    // The shell of the host reads the line again.
    const remote = target.startsWith('root@') ? line : withSudo(line);
    // sudo needs a terminal to ask on, but a terminal would alter the data in a pipe.
    const needsTerminal = streams !== 'piped' && sudoPasswords().isAskedBy(target.replaceAll(/[[\]]/g, ''));
    return `ssh ${needsTerminal ? '-t ' : ''}${shellQuote(target)} ${/^[\w -]+$/.test(remote) ? remote : shellQuote(remote)}`;
  },
};

/**
 * Returns a host that is reached with the operator's `ssh`, or with the program in `RAFT_INSPECTOR_SSH`. It connects
 * when it is first used, and all calls share that connection. An idle connection does not keep this process alive.
 * @param target `[user@]name`.
 * @throws {UsageError} If that is not the name of a host.
 */
export function sshHost(target: string): Host {
  return openSsh(target, true);
}

function openSsh(target: string, mayShare: boolean): Host {
  const [, user, ...names] = TARGET.exec(target) ?? [];
  const name = names.find((each) => each !== undefined);
  if (name === undefined)
    throw new UsageError(
      `"${target}" is not the name of a host`,
      'Write [user@]name, such as ops@etcd-1. A port or a jump host goes into the ssh configuration',
    );
  const client = new SshClient(name, user === undefined ? name : `${user}@${name}`, mayShare);
  return {
    abilities: MACHINE_ABILITIES,
    name,
    target,
    run: (script, args, options) => client.run(script, args, options),
    forward: (address) => client.forward(address),
    reach: (address, timeoutMs, options) =>
      options?.toForward === true ? client.reachByForwarding(address, timeoutMs) : client.reach(address, timeoutMs),
    guard: (script, isLocked) => client.setGuard(script, isLocked),
    login: {
      isBorrowed: () => client.isBorrowed(),
      openAnew: () => openSsh(target, false),
      formatAnew: (line) => SSH.formatCommand(target, line).replace(/^ssh /, 'ssh -o ControlPath=none '),
    },
    close: () => client.close(),
  };
}

function secondsFromEnvironment(): number | null {
  const text = process.env['RAFT_INSPECTOR_SSH_TIMEOUT'];
  if (!text) return null;
  if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
  throw new UsageError(`RAFT_INSPECTOR_SSH_TIMEOUT is "${text}"`, 'Set it to a number of seconds, such as 20');
}

class SshClient {
  private guard: string | null = null;
  private readonly program = process.env['RAFT_INSPECTOR_SSH'] || 'ssh';
  private readonly fixedSeconds = secondsFromEnvironment();
  private connectSeconds = this.fixedSeconds ?? CONNECT_SECONDS;
  private secondTryFailedAt = -Infinity;
  private link: Promise<Link> | null = null;
  private readonly children = new Set<ChildProcess>();
  private readonly forwards = new Map<string, Promise<PrivateListener>>();
  /** The addresses to which sshd has already opened a connection, so that it is known to allow that. */
  private readonly forwardable = new Set<string>();
  /** Connections that a probe has just opened, and on which nothing has been sent, by their address. */
  private readonly spares = new Map<string, ChildProcessWithoutNullStreams>();
  private readonly idle = new IdleShells();
  private readonly sessions = new SessionLimit();
  private readonly sudo: SudoSessions;
  private closings = 0;

  constructor(
    private readonly name: string,
    private readonly destination: string,
    /** Whether it may use a connection that the operator has opened. */
    private readonly mayShare: boolean,
  ) {
    this.sudo = new SudoSessions({ name, destination });
  }

  private get startMs(): number {
    return this.connectSeconds * 1000 + LOGIN_MS;
  }

  async isBorrowed(): Promise<boolean> {
    return (await this.connect()).isBorrowed === true;
  }

  setGuard(script: string | null, isLocked = false): void {
    this.guard = script;
    this.sessions.isLocked = isLocked;
  }

  async run(script: string, args: readonly string[] = [], options: HostRunOptions = {}): Promise<HostResult> {
    await this.sessions.enter();
    try {
      const connecting = this.connect();
      const link = await connecting;
      const usesSudo = options.asLoginUser !== true;
      const call = { ...options, script, args, usesSudo, guard: usesSudo ? this.guard : null, startMs: this.startMs };
      const end = await this.runWithinLimit(link, call);
      if ('code' in end) {
        this.idle.noteAnswer();
        return end;
      }
      if (end.reached !== 'nothing') throw explainFailure(this.name, this.destination, end, null);
      if (link.isBorrowed !== true || end.exitCode !== 255)
        throw explainFailure(this.name, this.destination, end, await this.route());
      if (this.link === connecting) this.link = null;
      const hint = `Open it again with: ssh -M -N ${shellQuote(this.destination)}`;
      throw new HostError(this.name, 'dropped', `the shared connection to ${this.name} has ended`, hint);
    } catch (error) {
      // Whoever reads the output must not wait for ever.
      if (options.output?.writableEnded === false) options.output.destroy();
      throw error;
    } finally {
      this.sessions.leave();
    }
  }

  /** Repeats a call only if sshd has refused its session or sudo has held it back, so that the script cannot have started. */
  private async runWithinLimit(link: Link, call: SshCall): Promise<HostResult | Unfinished> {
    const { closings, sessions } = this;
    const streams = new CallStreams(call);
    try {
      for (let attempt = 1; ; attempt += 1) {
        const wasLowered = sessions.isLowered;
        let end: SessionEnd;
        do end = await this.runInShell(link, { ...call, ...streams.begin() }, closings);
        while ('isToBeRepeated' in end && streams.canRepeat);
        if ('code' in end || !wasRefusedSession(end) || !streams.canRepeat) {
          sessions.noteGranted();
          await streams.finish();
          return end;
        }
        // Within a limit that is already known, a single refusal is due to a session that is just ending.
        if (!wasLowered || attempt > 1) await sessions.lower(this.idle.size);
        const pauseMs = sessions.nextPauseMs();
        if (pauseMs === null)
          throw tooFewSessions(this.name, this.destination, sessions.isLocked, link.isBorrowed === true);
        await sleep(pauseMs, call.signal);
        if (this.closings !== closings) return end;
      }
    } finally {
      streams.close();
    }
  }

  /**
   * A script is never sent twice, so after a pause an empty one goes first. If that fails, the call gets a new session,
   * for which ssh connects again or says why it cannot.
   */
  private async testIdleShell({ usesSudo, startMs, timeoutMs, signal }: SshCall): Promise<void> {
    signal?.throwIfAborted();
    const open = this.idle.take(usesSudo);
    if (open === null) return;
    const { closings } = this;
    const limits = { startMs, ...(timeoutMs !== undefined && { timeoutMs }), ...(signal && { signal }) };
    const keep = (): void => this.idle.keep(open, usesSudo);
    const end = await runScript(this.name, () => open, { script: ':', args: [], ...limits, isReused: true, keep });
    if ('code' in end) return;
    if (this.closings !== closings) throw explainFailure(this.name, this.destination, end, null);
    this.idle.trim(0);
  }

  private async runInShell(link: Link, call: SshCall, closings: number): Promise<SessionEnd> {
    if (this.idle.isStale) await this.testIdleShell(call);
    // A call that is refused later would leave its shell open, and without an owner.
    checkCall(this.name, call);
    const open = this.idle.take(call.usesSudo);
    // An idle shell counts as a session too.
    if (open === null) this.idle.trim(this.sessions.spare);
    const keep = (child: ChildProcessWithoutNullStreams): void => this.idle.keep(child, call.usesSudo);
    if (open !== null) return runScript(this.name, () => open, { ...call, isReused: true, keep });
    if (!call.usesSudo) return runScript(this.name, () => this.start(link.args, LINE_RUNNER), { ...call, keep });
    const start = (): ChildProcessWithoutNullStreams => {
      // The call may have waited for the password.
      if (this.closings === closings) return this.start(link.args, LINE_RUNNER);
      throw new HostError(this.name, 'dropped', `the connection to ${this.name} was closed`, 'Run the command again');
    };
    return this.sudo.run(start, { ...call, keep });
  }

  async forward(address: string): Promise<string> {
    const listening = this.forwards.get(address) ?? this.listen(address);
    this.forwards.set(address, listening);
    try {
      return (await listening).address;
    } catch (error) {
      this.forwards.delete(address);
      throw error;
    }
  }

  async close(): Promise<void> {
    this.link = null;
    this.closings += 1;
    this.idle.trim(0);
    for (const listening of this.forwards.values())
      listening.then(
        (server) => server.close(),
        () => undefined,
      );
    this.forwards.clear();
    this.forwardable.clear();
    await Promise.all(
      [...this.children].map((child) => {
        child.ref();
        child.kill('SIGKILL');
        return new Promise((resolve) => child.once('exit', resolve));
      }),
    );
  }

  /** ssh gets a session of its own, so that Ctrl-C leaves the connection to a command that has to clean up. */
  private start(args: readonly string[], ...command: string[]): ChildProcessWithoutNullStreams {
    const all = ['-T', ...OPTIONS, '-o', `ConnectTimeout=${this.connectSeconds}`, ...args];
    const child = tether(spawn(this.program, [...all, '--', this.destination, ...command], { detached: true }));
    if (child.pid !== undefined) this.children.add(child);
    return child.once('exit', () => this.children.delete(child));
  }

  private connect(): Promise<Link> {
    if (this.link !== null) return this.link;
    this.idle.trim(0);
    const link = this.logIn();
    const forget = (): void => void (this.link === link && (this.link = null));
    link.then(({ master }) => master?.once('exit', forget), forget);
    return (this.link = link);
  }

  private async logIn(): Promise<Link> {
    const { closings } = this;
    let socket = newSocketPath();
    for (let attempt = 1; ; attempt += 1) {
      const end = await this.startMaster(socket);
      if ('args' in end) return end;
      if (this.closings !== closings) throw explainFailure(this.name, this.destination, end, null);
      if (socket !== null && /unix_listener|ControlPath|ControlSocket|muxserver|mux listener/.test(end.words)) {
        socket = null;
        continue;
      }
      if (wasTurnedAway(end) && !hasTimedOut(end) && attempt < LOGIN_ATTEMPTS) {
        await sleep(attempt * (100 + 200 * Math.random()));
        continue;
      }
      const route = await this.route();
      // Where a login takes a password or a second factor, the operator may have opened a shared connection.
      if (this.mayShare && route?.controlPath != null && (await this.ask(['-O', 'check'], CHECK_MS)) !== null)
        return { args: borrowingArgs(route.controlPath), master: null, isBorrowed: true };
      if (hasTimedOut(end) && this.closings === closings && this.allowSecondTry(route)) continue;
      const error = explainFailure(this.name, this.destination, end, route);
      const isPlain = error.fault === 'refused' && route?.hasProxy === false && route.port === 22;
      throw isPlain ? await nameSystemWithoutSsh(error, route.hostName) : error;
    }
  }

  /** After a time-out, raises the limit to what the route needs. If that works, later connections keep the limit. */
  private allowSecondTry(route: TriedRoute | null): boolean {
    if (this.fixedSeconds !== null) return false;
    if (this.connectSeconds > CONNECT_SECONDS) this.secondTryFailedAt = performance.now();
    const isDue = performance.now() - this.secondTryFailedAt > NO_SECOND_TRY_MS;
    this.connectSeconds = Math.max(CONNECT_SECONDS, isDue ? patientSeconds(route) : 0);
    return this.connectSeconds > CONNECT_SECONDS;
  }

  /** Logs in, and leaves a session open that holds the connection for later calls. */
  private startMaster(socket: string | null): Promise<Link | Unfinished> {
    const alone = this.mayShare ? [] : ['-o', 'ControlPath=none'];
    const sharing = socket === null ? alone : ['-o', 'ControlMaster=yes', '-o', 'ControlPersist=no', '-S', socket];
    const master = this.start(sharing, LINE_RUNNER);
    // An ssh that is killed leaves its socket behind.
    if (socket !== null) master.once('exit', () => fs.rmSync(socket, { force: true }));
    const ready = 'raft-inspector is connected';
    return new Promise((resolve) => {
      const printed = { stdout: '', stderr: '' };
      let startError: NodeJS.ErrnoException | null = null;
      let isLate = false;
      const timer = setTimeout(() => {
        isLate = true;
        master.kill('SIGKILL');
      }, this.startMs);
      const onReady = (): void => {
        clearTimeout(timer);
        master.stdout.removeAllListeners('data');
        // Every probe that is under way listens here, and a large cluster has many addresses.
        master.stderr.setMaxListeners(0);
        for (const handle of [master, ...(master.stdio as unknown as net.Socket[])]) handle.unref();
        if (socket !== null && fs.existsSync(socket))
          return resolve({ args: ['-o', 'ControlMaster=no', '-S', socket], master });
        master.stdin.end();
        resolve({ args: ['-o', 'ControlMaster=no', ...alone], master: null });
      };
      for (const name of ['stdout', 'stderr'] as const)
        master[name].on('data', (chunk: Buffer) => {
          const text = printed[name] + chunk.toString();
          printed[name] = text.slice(-4096);
          if (name === 'stdout' && text.includes(ready)) onReady();
        });
      master.on('error', (error) => (startError ??= error));
      master.once('close', (exitCode) => {
        clearTimeout(timer);
        resolve({ reached: 'nothing', words: `${printed.stdout}\n${printed.stderr}`, exitCode, startError, isLate });
      });
      master.stdin.on('error', () => undefined).write(`echo ${ready}; read -r line\n`);
    });
  }

  /** Asks ssh something that needs no connection. Returns null if it fails. */
  private async ask(args: readonly string[], timeoutMs: number): Promise<string | null> {
    // The command is never run by ssh. A replacement that runs its last argument must not run the name of the host.
    const end = await run(this.program, [...args, '--', this.destination, 'true'], { timeoutMs });
    return end.code === 0 ? end.stdout : null;
  }

  private async route(): Promise<TriedRoute | null> {
    const route = parseRoute((await this.ask(['-G'], CONFIGURATION_MS)) ?? '');
    return route && { ...route, allowedSeconds: this.connectSeconds };
  }

  /** Each connection gets an `ssh -W`, so the local port stays valid when the host is connected to again. */
  private async listen(address: string): Promise<PrivateListener> {
    if (!this.forwardable.has(address)) await this.reachByForwarding(address, FORWARD_PROBE_MS);
    const accept = (socket: net.Socket): void => {
      this.connect().then(
        (link) => this.carry(socket, link, address),
        () => socket.destroy(),
      );
    };
    return listenPrivately(accept, { allowHalfOpen: true });
  }

  private carry(socket: net.Socket, link: Link, address: string): void {
    if (socket.destroyed) return;
    const spare = this.spares.get(address);
    this.spares.delete(address);
    const child = spare !== undefined && isOpen(spare) ? spare : this.start([...link.args, '-W', address]);
    for (const handle of [child, ...(child.stdio as unknown as net.Socket[])])
      handle.on('error', () => socket.destroy()).unref();
    child.stderr.resume();
    socket.pipe(child.stdin);
    child.stdout.pipe(socket);
    // Nothing reads the socket any more, so it would never see its end.
    child.once('close', () => socket.destroySoon());
    socket.once('close', () => {
      child.kill('SIGKILL');
      child.stdout.destroy();
    });
  }

  /** A client usually follows a probe at once, and saves a process and a round trip by taking its connection. */
  private keepSpare(address: string, child: ChildProcessWithoutNullStreams): void {
    const older = this.spares.get(address);
    if (older !== undefined) discard(older);
    this.spares.set(address, child);
    for (const handle of handlesOf(child)) handle.unref();
    setTimeout(() => {
      if (this.spares.get(address) !== child) return;
      this.spares.delete(address);
      discard(child);
    }, SPARE_MS).unref();
  }

  async reach(address: string, timeoutMs: number): Promise<Reach> {
    this.checkAddress(address);
    const answer = await tryConnection(this, address, timeoutMs);
    if (answer !== null) return answer;
    return this.reachByForwarding(address, timeoutMs).catch((error: unknown) => {
      if (!(error instanceof HostError) || error.fault !== 'forwarding') throw error;
      const message = `${error.message}, and no program there can try the connection`;
      throw new HostError(
        this.name,
        'forwarding',
        message,
        'Install bash, perl, python, curl or nc on that host, or set "AllowTcpForwarding local" in its sshd_config',
      );
    });
  }

  private checkAddress(address: string): void {
    if (!/^(?:\w[\w.-]*|\[[\w:.%-]+\]):\d{1,5}$/.test(address))
      throw new UsageError(`"${address}" is not an address that ${this.name} can connect to`, 'Write host:port');
  }

  async reachByForwarding(address: string, timeoutMs: number): Promise<Reach> {
    this.checkAddress(address);
    const link = await this.connect();
    let end = await this.probe(link, address, timeoutMs);
    // The master prints the reasons for all probes, without their addresses. A connection of its own leaves no doubt.
    if (typeof end !== 'string' && link.master !== null && failedOpens(end.words).length !== 1)
      end = await this.probe({ args: ['-S', 'none'], master: null }, address, timeoutMs);
    // It prints refused sessions too, and then a connection of its own may not be possible.
    if (
      typeof end !== 'string' &&
      link.master !== null &&
      this.sessions.isLowered &&
      failedOpens(end.words).length === 0
    )
      end = await this.probe(link, address, timeoutMs);
    if (end === 'open') this.forwardable.add(address);
    if (typeof end === 'string') return end;
    const [outcome] = failedOpens(end.words);
    if (outcome === undefined) throw explainFailure(this.name, this.destination, end, await this.route());
    if (outcome !== 'prohibited') return outcome;
    throw new HostError(
      this.name,
      'forwarding',
      `sshd on ${this.name} does not allow a connection to be forwarded to ${address}`,
      'Set "AllowTcpForwarding local" in its sshd_config, and check PermitOpen and the options of your key. Or run ' +
        'the command on a machine that reaches the cluster directly',
    );
  }

  /** Opens a connection from the host, and reads from the debug output of ssh how that went. */
  private async probe({ args, master }: Link, address: string, timeoutMs: number): Promise<Reach | Unfinished> {
    const child = this.start(['-vv', ...args, '-W', address]);
    const seen = { reach: null as Reach | null, isAsked: false, isLate: false, words: '' };
    let onEnd!: (exitCode: number | null) => void;
    const ended = new Promise<number | null>((resolve) => (onEnd = resolve));
    const endWith = (reach: Reach | null): void => {
      if (seen.reach !== null) return;
      seen.reach = reach;
      seen.isLate = reach === null;
      if (reach !== 'open' || master === null) return discard(child);
      this.keepSpare(address, child);
      onEnd(null);
    };
    let timer = setTimeout(endWith, this.startMs, null);
    const note = (line: string): void => void (seen.words = `${seen.words}${line}\n`.slice(-4096));
    const noteChunk = (chunk: Buffer): void => note(chunk.toString());
    master?.stderr.on('data', noteChunk);
    // The ssh to a jump host is verbose too, and opens a channel of its own first.
    const question = `stdio_fwd: ${address.replace(/[[\]]/g, '')}`;
    const onLine = (line: string): void => {
      if (!line.startsWith('debug')) note(line);
      else if (line.includes('master session id') || (seen.isAsked && line.includes('open confirm'))) endWith('open');
      else if (!seen.isAsked && (line.includes(question) || line.includes('mux_client_hello_exchange'))) {
        seen.isAsked = true;
        clearTimeout(timer);
        timer = setTimeout(() => setImmediate(endWith, 'silent'), timeoutMs);
      }
    };
    let unfinished = '';
    child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
      const lines = (unfinished + chunk).split('\n');
      unfinished = lines.pop()?.slice(-4096) ?? '';
      for (const line of lines) onLine(line);
    });
    child.on('error', () => undefined).once('close', onEnd);
    const exitCode = await ended;
    clearTimeout(timer);
    await new Promise(setImmediate);
    master?.stderr.off('data', noteChunk);
    return seen.reach ?? { reached: 'nothing', words: seen.words, exitCode, startError: null, isLate: seen.isLate };
  }
}

/** The different reasons for which ssh says that the host did not open a connection. */
function failedOpens(words: string): (Reach | 'prohibited')[] {
  const reasons = [...words.matchAll(/open failed: (.*)/g)].map(([, why = '']) =>
    why.includes('prohibited') ? 'prohibited' : why.includes('refused') ? 'closed' : 'silent',
  );
  return [...new Set(reasons)];
}
