// A new ssh session costs three round trips, a login shell and sudo. A shell that is already open costs one round trip.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import type { Socket } from 'node:net';

/** No shell of root stays open while the operator reads a preview. */
const IDLE_MS = 10_000;
const FRESH_MS = 1000;

interface IdleShell {
  readonly child: ChildProcessWithoutNullStreams;
  readonly usesSudo: boolean;
  readonly timer: NodeJS.Timeout;
}

/** The shells of one connection that wait for another script. They do not keep this process alive. */
export class IdleShells {
  /** The oldest comes first. */
  private readonly shells = new Set<IdleShell>();
  private answeredAt = 0;

  /** Whether the host has been quiet for so long that it may have gone away unnoticed. */
  get isStale(): boolean {
    return performance.now() - this.answeredAt > FRESH_MS;
  }

  get size(): number {
    return this.shells.size;
  }

  noteAnswer(): void {
    this.answeredAt = performance.now();
  }

  keep(child: ChildProcessWithoutNullStreams, usesSudo: boolean): void {
    const shell: IdleShell = { child, usesSudo, timer: setTimeout(() => this.end(shell), IDLE_MS).unref() };
    for (const handle of handlesOf(child)) handle.unref();
    this.shells.add(shell);
    this.noteAnswer();
  }

  take(usesSudo: boolean): ChildProcessWithoutNullStreams | null {
    const shell = [...this.shells].findLast((each) => each.usesSudo === usesSudo && isOpen(each.child));
    if (shell === undefined) return null;
    this.forget(shell);
    for (const handle of handlesOf(shell.child)) handle.ref();
    return shell.child;
  }

  /** Ends the oldest shells until at most `count` are left. */
  trim(count: number): void {
    for (const shell of this.shells) if (this.shells.size > count) this.end(shell);
  }

  private end(shell: IdleShell): void {
    this.forget(shell);
    discard(shell.child);
  }

  private forget(shell: IdleShell): void {
    clearTimeout(shell.timer);
    this.shells.delete(shell);
  }
}

/** Ends an ssh and closes its pipes. The master holds their other ends, for minutes if the host is still connecting. */
export function discard(child: ChildProcessWithoutNullStreams): void {
  child.kill('SIGKILL');
  for (const stream of child.stdio) stream?.destroy();
}

export function isOpen({ killed, exitCode, signalCode, stdin, stdout }: ChildProcessWithoutNullStreams): boolean {
  return !killed && exitCode === null && signalCode === null && stdin.writable && stdout.readable;
}

export function handlesOf(child: ChildProcessWithoutNullStreams): { ref(): void; unref(): void }[] {
  return [child, ...(child.stdio as unknown as Socket[])];
}
