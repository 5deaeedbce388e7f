import type { RunEvent } from '../../engine/model/run-report.ts';
import { secondsWords } from '../../engine/report/words.ts';
import { escapeControl } from '../frame/escape.ts';
import { isTerminal, terminalWidth, writeError } from '../frame/output.ts';
import { wrapAfter } from '../render/style.ts';

/** A wait that ends sooner than this is not worth a line. */
const PATIENCE_MS = 3000;
/** How often a step that takes long says that it is still running. */
const REMINDER_MS = 15_000;
const LOOK_MS = 30_000;
const STEP_WIDTH = 'set-aside'.length;

/** Shows the steps of `recover run` on stderr, one line for each step and host, so that they stay on the screen. */
export class RunProgress {
  private hostWidth = 0;
  private readonly running = new Map<string, RunEvent>();
  private waitingFor: string | null = null;
  private lastShown: string | null = null;
  private timer: NodeJS.Timeout | undefined;

  /** @param clear Takes a progress bar off the screen. */
  constructor(private readonly clear: () => void) {}

  /** A host that has just been lost can take more than a minute to be given up, and nothing else is shown meanwhile. */
  async whileLooking<T>(work: Promise<T>): Promise<T> {
    const timer = setTimeout(() => {
      this.clear();
      writeError('  The hosts are still being examined.\n');
    }, LOOK_MS).unref();
    return work.finally(() => clearTimeout(timer));
  }

  begin({ hosts }: { readonly hosts: readonly { readonly host: string }[] }): void {
    this.hostWidth = Math.max(...hosts.map(({ host }) => host.length));
  }

  show(event: RunEvent): void {
    const { step, host, startedAt, endedAt, status, detail } = event;
    const key = `${step} ${host}`;
    this.waitingFor = null;
    if (endedAt === null) this.running.set(key, event);
    else {
      this.running.delete(key);
      const took = secondsWords(Date.parse(endedAt) - Date.parse(startedAt));
      // The error of a failed step follows as the answer of the command.
      if (status === 'failed') this.write(event, 'FAIL', '');
      else this.write(event, status === 'skipped' ? 'skipped' : took, detail);
    }
    this.remindAfter(PATIENCE_MS);
  }

  wait(text: string): void {
    const isNew = text.replaceAll(/\d+/g, '') !== this.waitingFor?.replaceAll(/\d+/g, '');
    this.waitingFor = text;
    if (isNew) this.remindAfter(PATIENCE_MS);
  }

  end(): void {
    clearTimeout(this.timer);
  }

  private remindAfter(ms: number): void {
    clearTimeout(this.timer);
    const [first] = this.running.values();
    if (first === undefined) return;
    this.timer = setTimeout(() => {
      const text = this.waitingFor ?? '';
      const shown = `${first.step} ${first.host} ${text}`;
      // With several steps at once, the text may be about any of their hosts.
      const host = this.running.size > 1 && text !== '' ? null : first.host;
      if (shown !== this.lastShown) this.write({ ...first, host }, '...', text);
      this.lastShown = shown;
      this.remindAfter(REMINDER_MS);
    }, ms).unref();
  }

  private write({ host, step }: RunEvent, state: string, detail: string): void {
    const before = `  ${(host ?? '').padEnd(this.hostWidth)}  ${step.padEnd(STEP_WIDTH)}  ${state.padStart(7)}  `;
    // The lines after the first are commands to be copied, so they are not wrapped.
    const [text = '', ...commands] = detail.split('\n');
    const width = isTerminal(2) ? terminalWidth() : Infinity;
    const beside = wrapAfter(before, text, width);
    // A long path does not fit beside the columns.
    const lines = beside.every((line) => line.length <= width)
      ? beside
      : [before.trimEnd(), ...wrapAfter('    ', text, width)];
    this.clear();
    writeError(`${[...lines, ...commands.map((line) => `      ${escapeControl(line)}`)].join('\n')}\n`);
  }
}
