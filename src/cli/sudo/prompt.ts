// Asks for a secret without showing it. The prompt library is not used, because it does not work in the reading thread.
import tty from 'node:tty';
import { isMainThread } from 'node:worker_threads';
import { writeError } from '../frame/output.ts';

const INTERRUPT = '\u0003';
const ENDS = ['\r', '\n', '\u0004'];
const ERASES = ['\u007f', '\b'];
const CLEARS = '\u0015';

let closeOpenPrompt: (() => void) | null = null;

export function isPromptOpen(): boolean {
  return closeOpenPrompt !== null;
}

/** Gives the terminal back. The question then stays without an answer. */
export function closePrompt(): void {
  closeOpenPrompt?.();
}

/** Reads a line from the terminal on stdin. Ctrl-C interrupts the command as it does at any other time. */
export function askHidden(question: string): Promise<string> {
  const input = isMainThread ? process.stdin : new tty.ReadStream(0);
  const wasRaw = input.isRaw;
  const wasFlowing = input.readableFlowing === true;
  const decoder = new TextDecoder();
  let typed: string[] = [];
  return new Promise((resolve) => {
    const close = (): void => {
      closeOpenPrompt = null;
      input.off('data', onData).off('end', onEnd);
      input.setRawMode(wasRaw);
      if (!isMainThread) input.destroy();
      else if (!wasFlowing) input.pause();
      writeError('\n');
    };
    const answer = (text: string): void => {
      close();
      resolve(text);
    };
    const onEnd = (): void => answer('');
    const onData = (chunk: Buffer | string): void => {
      for (const key of typeof chunk === 'string' ? chunk : decoder.decode(chunk, { stream: true })) {
        if (ENDS.includes(key)) return answer(typed.join(''));
        if (key === INTERRUPT) {
          close();
          // A command that does not end at the signal goes on without the password.
          setTimeout(resolve, 500, '');
          return void process.kill(process.pid, 'SIGINT');
        }
        if (ERASES.includes(key)) typed.pop();
        else if (key === CLEARS) typed = [];
        else typed.push(key);
      }
    };
    closeOpenPrompt = close;
    input.setRawMode(true);
    input.on('data', onData).once('end', onEnd).resume();
    writeError(question);
  });
}
