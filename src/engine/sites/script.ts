// How a script gets to a shell at the other end of a pipe, and how its output is told apart from everything else that
// comes back: banners, login files, and the messages of ssh and sudo.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { type Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { UnreadableError, UsageError } from '../errors.ts';
import { singleQuoted } from '../model/shell-quote.ts';
import { HostError, type HostResult, type HostRunOptions } from './host.ts';
import { lockLost, parseHolder } from './lock-holder.ts';

export const RUN_LINE = 'LC_ALL=C; IFS= read -r line && eval "$line"';
/** Runs the first line of its input. It has no character that csh or fish would read differently than sh. */
export const LINE_RUNNER = `/bin/sh -c '${RUN_LINE}'`;

/** Only a request without a streamed input ends with this code, so input that a script leaves unread is never run. */
const AWAITS_NEXT = 75;
/**
 * Runs one request after another. Each gets a process of its own, because a lock knows a script by its pid. A shell that
 * may not start another runs the first request itself, which then reports that.
 */
const REQUEST_LOOP =
  `if /bin/sh -c : 2>/dev/null; then while ${LINE_RUNNER}; [ $? = ${AWAITS_NEXT} ]; do :; done; ` +
  'else IFS= read -r line && eval "$line"; fi';

/** The exit code of a shell that has not tried sudo, because of `mayYield`. */
export const YIELDED = 76;
/** These let PAM try even under `-n`, which counts as a failed login if a password is needed. */
const YIELD = `case $(sudo -V </dev/null 2>&1) in sudo-rs*|'Sudo version 1.9.9'*) exit ${YIELDED} ;; esac; `;

export const PRELUDE =
  'export LC_ALL=C PATH="${PATH:+$PATH:}/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"; ' +
  `nl=$(printf '\\n.'); nl=\${nl%.}`;
const MAX_STDOUT_BYTES = 1024 * 1024;
/** A shell reads a request byte by byte, so a longer input follows it as a block. */
const MAX_INLINE_CHARACTERS = 16 * 1024;
/** A block is held in a variable of the shell, so a longer input is streamed. */
const MAX_BLOCK_CHARACTERS = 1024 * 1024;
const MAX_WORDS_BYTES = 4096;
/** Begins each mark. Text rarely holds it, so output is almost never held back as the possible start of a mark. */
const MARK_START = 0x1e;
/** Takes the place of the exit code if the guard fails. The holder that has taken over follows it. */
const BARRED = 'barred ';

export interface ScriptCall extends HostRunOptions {
  readonly script: string;
  readonly args: readonly string[];
  readonly usesSudo?: boolean;
  /** Whether sudo has already started the shell. See `openSudoShell`. */
  readonly isElevated?: boolean;
  /** Set while another session is finding out whether sudo needs a password. */
  readonly mayYield?: boolean;
  /** Is called when the script is known to have started. */
  readonly onStart?: () => void;
  /** See `Host.guard`. */
  readonly guard?: string | null;
  /** The limit for the time until the script starts. */
  readonly startMs: number;
  /** Is given the program, instead of its being ended, if its shell can take another script. */
  readonly keep?: (child: ChildProcessWithoutNullStreams) => void;
  /** Whether the program was kept by an earlier call with the same `usesSudo`. */
  readonly isReused?: boolean;
}

/** A call that ended without a result. */
export interface Unfinished {
  /** The last thing that is known to have run: nothing, the shell of the login user, or the script. */
  readonly reached: 'nothing' | 'shell' | 'script';
  /** The end of what was printed before the script started. */
  readonly words: string;
  /** The exit code of the local program. */
  readonly exitCode: number | null;
  readonly startError: NodeJS.ErrnoException | null;
  /** Whether `startMs` ran out. */
  readonly isLate: boolean;
  /** Set if sudo has started the shell, but does not let it start any program. */
  readonly mayNotExecute?: true;
}

/** A word for a shell that has run the prelude. It has no line break. */
function oneLineWord(text: string): string {
  return singleQuoted(text).replaceAll('\n', `'"$nl"'`);
}

/** The end of a streamed input is the end of its shell's input too. */
function leavesShellOpen({ keep, input, inputText = '', mayLeaveProcesses }: ScriptCall): boolean {
  const isStreamed = input !== undefined || inputText.length > MAX_BLOCK_CHARACTERS || inputText.includes('\0');
  return keep !== undefined && !isStreamed && mayLeaveProcesses !== true;
}

function request(call: ScriptCall, id: string): string {
  const { script, args, inputText, usesSudo = false, guard = null } = call;
  const staysOpen = leavesShellOpen(call);
  const mark = (word: string): string => `printf '\\036${id}%s\\n' ${word}`;
  const markBoth = (word: string): string => `${mark(word)}; ${mark(word)} >&2`;
  const command = `/bin/sh -c ${oneLineWord(script)} sh ${args.map(oneLineWord).join(' ')}`;
  // A block is read before anything can fail. Unless all of it arrives, the shell ends, so that the rest is never run.
  const block = staysOpen && (inputText?.length ?? 0) > MAX_INLINE_CHARACTERS ? `${inputText}${id}` : '';
  const readBlock =
    block && `block=$(head -c ${Buffer.byteLength(block)}); case $block in *${id}) ;; *) exit 1 ;; esac; `;
  const input = block ? `"\${block%${id}}"` : oneLineWord(inputText ?? '');
  const withInput = inputText === undefined ? `${command} </dev/null` : `printf %s ${input} | ${command}`;
  const run = `${staysOpen ? withInput : command}; code=$?`;
  const guarded =
    guard === null
      ? run
      : `if eval ${oneLineWord(guard)} 2>/dev/null; then ${run}; leave; else code="${BARRED}$successor"; fi`;
  // Under sudo's NOEXEC, the shell runs, but can start nothing, not even another shell.
  const noexec = usesSudo ? 'case $code in 126|127) /bin/sh -c : 2>/dev/null || code=noexec ;; esac; ' : '';
  const line = `${PRELUDE}; ${readBlock}${markBoth('script')}; ${guarded}; ${noexec}${markBoth('"$code"')}`;
  const last = staysOpen ? `${line}; exit ${AWAITS_NEXT}\n${block}` : `${line}\n`;
  if (call.isReused === true) return last;
  const lines = staysOpen ? `${REQUEST_LOOP}\n${last}` : last;
  if (!usesSudo || call.isElevated === true) return lines;
  const sudo = `${call.mayYield === true ? YIELD : ''}sudo -n ${LINE_RUNNER}`;
  const elevate = `if [ "$(id -u)" = 0 ]; then exec ${LINE_RUNNER}; else ${sudo}; fi`;
  return `${PRELUDE}; ${markBoth('shell')}; ${elevate}\n${lines}`;
}

/** Splits a stream into its bytes and the words of the marks between them. */
async function* splitAtMarks(stream: Readable, id: string): AsyncGenerator<Buffer | string> {
  const prefix = Buffer.concat([Buffer.of(MARK_START), Buffer.from(id)]);
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = rest.indexOf(prefix);
    for (let end; at >= 0 && (end = rest.indexOf('\n', at)) >= 0; at = rest.indexOf(prefix)) {
      if (at > 0) yield rest.subarray(0, at);
      yield rest.toString('utf8', at + prefix.length, end);
      rest = rest.subarray(end + 1);
    }
    if (at < 0) {
      const last = rest.lastIndexOf(MARK_START);
      const mayBeMark = last >= 0 && prefix.subarray(0, rest.length - last).equals(rest.subarray(last));
      at = mayBeMark ? last : rest.length;
    }
    if (at > 0) yield rest.subarray(0, at);
    rest = rest.subarray(at);
  }
}

/** @throws If the call cannot be made, or is no longer wanted. */
export function checkCall(host: string, call: ScriptCall): void {
  if ([call.script, ...call.args].some((text) => text.includes('\0')))
    throw new UsageError(`a name or path for ${host} contains a NUL character`, 'Remove that character');
  call.signal?.throwIfAborted();
}

/**
 * Runs a script through a program that leads to `LINE_RUNNER`. It returns as soon as the script has ended, even if a
 * daemon that the script started keeps the pipes open.
 * @throws {HostError} `timeout`, or `dropped` if the guard bars the script.
 * @throws {OvertakenError} If it does so because another command has locked the host.
 * @throws {UnreadableError} If the script prints more than `maxBytes`.
 * @throws The error of `input` or `output`, or the reason of `signal`.
 */
export async function runScript(
  host: string,
  start: () => ChildProcessWithoutNullStreams,
  call: ScriptCall,
): Promise<HostResult | Unfinished> {
  const { maxBytes = MAX_STDOUT_BYTES, timeoutMs, signal } = call;
  checkCall(host, call);

  const id = randomBytes(12).toString('hex');
  const child = start();
  const seen = { reached: reachedAtStart(call), code: null as string | null, isLate: false };
  let startError: NodeJS.ErrnoException | null = null;
  if (call.isReused !== true) catchErrors(child, (error) => (startError ??= error));
  let onClose!: (exitCode: number | null) => void;
  const closed = new Promise<number | null>((resolve) => (onClose = resolve));
  child.once('close', onClose);

  const failures: unknown[] = [];
  let isStopped = false;
  let isKept = false;
  const stop = (): void => {
    // A timer that was already due must not end a shell that belongs to the next call.
    if (isKept) return;
    isStopped = true;
    child.kill('SIGKILL');
    for (const stream of child.stdio) stream?.destroy();
  };
  const fail = (error: unknown): void => {
    if (!isStopped) failures.push(error);
    stop();
  };
  const onAbort = (): void => fail(signal?.reason);
  // One signal may end the scripts on all hosts.
  if (signal !== undefined) setMaxListeners(0, signal);
  signal?.addEventListener('abort', onAbort);
  const limit =
    timeoutMs === undefined ? undefined : afterPendingInput(timeoutMs, () => fail(tookTooLong(host, timeoutMs)));
  const timers = [
    afterPendingInput(call.startMs, () => {
      seen.isLate = seen.reached !== 'script';
      if (seen.isLate) stop();
    }),
    limit,
  ];

  const noise = { stdout: '', stderr: '' };
  async function* scriptBytes(name: 'stdout' | 'stderr'): AsyncGenerator<Buffer> {
    let isInside = false;
    for await (const part of splitAtMarks(child[name], id)) {
      if (typeof part !== 'string') {
        if (name === 'stdout' && call.output !== undefined) limit?.refresh();
        if (isInside) yield part;
        else noise[name] = (noise[name] + part.toString()).slice(-MAX_WORDS_BYTES);
      } else if (part === 'shell' || part === 'script') {
        isInside = part === 'script';
        noise[name] = '';
        if (seen.reached !== 'script') seen.reached = part;
        if (isInside) call.onStart?.();
      } else {
        if (name === 'stdout') seen.code = part;
        return;
      }
    }
  }
  async function* requestAndInput(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(request(call, id));
    try {
      yield* call.inputText === undefined ? (call.input ?? []) : [Buffer.from(call.inputText)];
    } catch (error) {
      fail(error);
    }
  }
  const tooMuch = (): void =>
    fail(new UnreadableError(host, `a command printed more than ${maxBytes} bytes`, 'Check the paths that you named'));
  const stdout = collector(maxBytes, tooMuch);
  const stderr = collector(MAX_WORDS_BYTES);
  if (leavesShellOpen(call)) child.stdin.write(request(call, id));
  // A script that has read enough closes its input. Its exit code shows whether that was a failure.
  else pipeline(requestAndInput(), child.stdin).catch(() => undefined);
  await Promise.all([
    pipeline(scriptBytes('stdout'), call.output ?? stdout.stream).catch(fail),
    pipeline(scriptBytes('stderr'), stderr.stream).catch(fail),
  ]);
  isKept = !isStopped && offerShell(child, call, seen.code);
  if (isKept) child.off('close', onClose);
  else if (seen.code !== null) stop();
  else if (leavesShellOpen(call)) child.stdin.end();
  const exitCode = isKept ? null : await closed;
  stop();
  for (const timer of timers) clearTimeout(timer);
  signal?.removeEventListener('abort', onAbort);

  if (failures.length > 0) throw failures[0];
  throwIfBarred(host, seen.code);
  if (seen.code === 'noexec')
    return { reached: 'shell', words: '', exitCode, startError, isLate: false, mayNotExecute: true };
  if (seen.code !== null) return { code: Number(seen.code), stdout: stdout.text(), stderr: stderr.text() };
  return {
    // An open shell may have started the script, even if no mark has come back.
    reached: call.isReused === true ? 'script' : seen.reached,
    words: `${noise.stdout}\n${noise.stderr}`,
    exitCode,
    startError,
    isLate: seen.isLate,
  };
}

function throwIfBarred(host: string, code: string | null): void {
  if (code?.startsWith(BARRED) === true) throw lockLost(host, parseHolder(code.slice(BARRED.length)));
}

function reachedAtStart({ isElevated }: ScriptCall): Unfinished['reached'] {
  return isElevated === true ? 'shell' : 'nothing';
}

/** A broken pipe needs no report of its own, because the last mark is then missing. */
function catchErrors(child: ChildProcessWithoutNullStreams, onError: (error: Error) => void): void {
  child.on('error', onError);
  for (const stream of child.stdio) stream?.on('error', () => undefined);
}

/** Passes a shell that can take another script to `keep`, and returns whether it has done so. */
function offerShell(child: ChildProcessWithoutNullStreams, call: ScriptCall, code: string | null): boolean {
  // A script that a signal has ended may have left its children running.
  const hasEndedByItself = code !== null && Number(code) < 128;
  if (!leavesShellOpen(call) || !hasEndedByItself) return false;
  call.keep?.(child);
  return true;
}

/** If this process was busy for the whole time, what has arrived meanwhile is read before `action` is called. */
function afterPendingInput(ms: number, action: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(action), ms);
}

function collector(maxBytes: number, onExcess?: () => void): { stream: Writable; text(): string } {
  const chunks: Buffer[] = [];
  let bytes = 0;
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done): void {
      if (bytes < maxBytes) chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > maxBytes) onExcess?.();
      done();
    },
  });
  return { stream, text: () => Buffer.concat(chunks).toString('utf8', 0, maxBytes) };
}

export function tookTooLong(host: string, ms: number): HostError {
  return new HostError(
    host,
    'timeout',
    `a command on ${host} did not finish within ${Math.ceil(ms / 1000)} s`,
    'Check the load and the disks of that host, and run the same command again',
  );
}
