// Opens a shell of root through a sudo that asks for a password. The password and the scripts share one pipe, so the
// password is sent only after sudo has printed our prompt, and a script only after the shell of root has spoken. Neither
// can then be read as the other, and sudo's log of the input begins after the password.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { discard } from '../idle-shells.ts';
import { PRELUDE, RUN_LINE, runScript, type Unfinished } from '../script.ts';
import type { SudoOutcome } from '../sudo-password.ts';
import { findExpiry, lastLine } from './ssh-faults.ts';

const MAX_WORDS_CHARACTERS = 4096;

/**
 * No mark stands in the line as it is printed, so a message that quotes the command is not taken for one. With `-k`, sudo
 * leaves no timestamp that another process could use.
 */
function opening(id: string): string {
  const say = (word: string): string => `printf %s%s ${id} -${word} >&2`;
  const shell = `/bin/sh -c '${say('root')}; ${RUN_LINE}'`;
  const elevate = `if [ "$(id -u)" = 0 ]; then exec ${shell}; else exec sudo -S -k -p ${id}%%asks ${shell}; fi`;
  return `${PRELUDE}; ${say('shell$$.')}; ${elevate}\n`;
}

/**
 * @param start Opens a session that leads to `LINE_RUNNER`.
 * @param take See `OpenSudo`.
 */
export async function openSudoShell(
  host: string,
  start: () => ChildProcessWithoutNullStreams,
  take: () => Promise<string | null>,
  startMs: number,
): Promise<SudoOutcome> {
  const child = start();
  const { outcome, waitingPid } = await answerSudo(child, take, startMs);
  // PAM would count the end of the input as another failure, and sudo-rs would use up all its tries on it.
  if (waitingPid !== null)
    await runScript(host, start, { script: 'kill -9 "$1"', args: [waitingPid], startMs }).catch(() => undefined);
  if (outcome.kind !== 'opened') discard(child);
  return outcome;
}

/** `waitingPid` is that of a sudo which waits for an answer that it will not get. */
function answerSudo(
  child: ChildProcessWithoutNullStreams,
  take: () => Promise<string | null>,
  startMs: number,
): Promise<{ outcome: SudoOutcome; waitingPid: string | null }> {
  const id = randomBytes(12).toString('hex');
  const marks = new RegExp(`${id}(-shell(\\d+)\\.|%asks|-root)`);
  let pid: string | null = null;
  let reached: Unfinished['reached'] = 'nothing';
  let startError: NodeJS.ErrnoException | null = null;
  let wasAsked = false;
  let hasEnded = false;
  /** What has been printed since the last mark. */
  let words = '';

  return new Promise((resolve) => {
    const finish = (outcome: SudoOutcome, waitingPid: string | null = null): void => {
      hasEnded = true;
      clearTimeout(timer);
      child.off('close', onClose);
      child.stdout.off('data', onStdout).pause();
      child.stderr.off('data', onStderr).pause();
      resolve({ outcome, waitingPid });
    };
    const fail = (exitCode: number | null, isLate: boolean): void =>
      finish({ kind: 'failed', end: { reached, words, exitCode, startError, isLate } });
    const onClose = (exitCode: number | null): void => {
      // 255 is the exit code of ssh itself.
      if (wasAsked && exitCode !== null && exitCode !== 255) finish({ kind: 'refused', words: lastLine(words) });
      else fail(exitCode, false);
    };
    // The wait for the other hosts is no silence of this one.
    const answer = async (): Promise<void> => {
      clearTimeout(timer);
      const password = await take();
      if (hasEnded) return;
      if (password === null) return finish({ kind: 'refused', words: '' }, pid);
      startTimer();
      wasAsked = true;
      child.stdin.write(`${password}\n`);
    };
    // A login that leads to no shell may give its reason here.
    const onStdout = (chunk: Buffer): void => {
      if (reached === 'nothing') words = `${chunk.toString()}\n${words}`.slice(-MAX_WORDS_CHARACTERS);
    };
    const onStderr = (chunk: Buffer): void => {
      words += chunk.toString();
      // sudo goes on to ask for a new password, with our mark or without it.
      const expiry = wasAsked ? findExpiry(words) : null;
      if (expiry !== null) return finish({ kind: 'expired', words: expiry }, pid);
      for (let mark; (mark = marks.exec(words)) !== null;) {
        words = words.slice(mark.index + mark[0].length);
        reached = 'shell';
        if (mark[1] === '-root') return finish({ kind: 'opened', shell: child, wasAsked });
        pid = mark[2] ?? pid;
        if (mark[1] !== '%asks') continue;
        if (wasAsked) return finish({ kind: 'refused', words: '' }, pid);
        void answer();
      }
      words = words.slice(-MAX_WORDS_CHARACTERS);
    };
    // If this process was busy for the whole time, what has arrived meanwhile is read first.
    const startTimer = (): void => void (timer = setTimeout(() => (timer = setTimeout(fail, 1, null, true)), startMs));
    let timer: NodeJS.Timeout;
    startTimer();

    child.on('error', (error) => (startError ??= error)).once('close', onClose);
    for (const stream of child.stdio) stream?.on('error', () => undefined);
    child.stdout.on('data', onStdout);
    child.stderr.on('data', onStderr);
    child.stdin.write(opening(id));
  });
}
