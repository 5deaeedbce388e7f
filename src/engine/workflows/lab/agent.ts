import { EXIT, InspectorError, RefusedError } from '../../errors.ts';
import type { NodeStatus } from '../../raft/ports/node-api.ts';
import { LabDecorators } from './decorators.ts';
import type { FromMember, MemberError, MemberSelfReport, ToMember } from './orders.ts';
import { commandText, placeholder } from '../../model/command.ts';

const SETTINGS_TIMEOUT_MS = 5000;

/**
 * Runs inside a member of a practice cluster. It applies the links and faults that the supervisor sends, answers status
 * requests, and stops the member when the supervisor exits. It uses the IPC channel of the child process, which no
 * other process can reach.
 */
export class LabAgent {
  readonly decorators = new LabDecorators();
  private links: Readonly<Record<string, string>> = {};
  private status: (() => NodeStatus) | null = null;

  private constructor() {}

  /**
   * Waits for the supervisor's first message.
   * @throws {RefusedError} `lab-only` when the member was not started by a supervisor.
   */
  static async attach(orphaned: () => void): Promise<LabAgent> {
    if (process.send === undefined)
      throw new RefusedError(
        'lab-only',
        'this configuration belongs to a practice cluster',
        `Start it through its lab: ${commandText('lab start', [placeholder('id')], { dir: placeholder('lab') })}. A real member has no lab: in its file`,
      );
    const agent = new LabAgent();
    process.once('disconnect', orphaned);
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () =>
          reject(
            new RefusedError(
              'lab-only',
              'the practice cluster did not answer',
              `Start the member through its lab: ${commandText('lab start', [placeholder('id')])}`,
            ),
          ),
        SETTINGS_TIMEOUT_MS,
      );
      process.on('message', (message) => {
        agent.receive(message as ToMember);
        clearTimeout(timer);
        resolve();
      });
    });
    return agent;
  }

  /** Returns the address to dial for a peer, which is that of the link's proxy. */
  dial(id: string, address: string): string {
    return this.links[id] ?? address;
  }

  /** Reports that the member is serving. */
  ready(status: () => NodeStatus): void {
    this.status = status;
    send({ kind: 'ready' });
  }

  /** Reports the error with which the member is about to exit. */
  ended(error: Error): void {
    send({ kind: 'ended', error: toMemberError(error) });
  }

  /** Closes the channel, which would otherwise keep the process alive. */
  detach(): void {
    process.removeAllListeners('disconnect');
    if (process.connected) process.disconnect();
  }

  private receive(message: ToMember): void {
    switch (message.kind) {
      case 'world':
        this.links = message.links;
        this.decorators.set(message.faults);
        break;
      case 'status':
        if (this.status !== null) send({ kind: 'status', id: message.id, status: toSelfReport(this.status()) });
        break;
    }
  }
}

function send(message: FromMember): void {
  // Sending fails if the supervisor has just exited. The disconnect event follows.
  if (process.connected) process.send?.(message, undefined, {}, () => undefined);
}

function toSelfReport(status: NodeStatus): MemberSelfReport {
  return {
    role: displayRole(status),
    term: status.term,
    leader: status.leader,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    firstIndex: status.firstIndex,
    lastIndex: status.lastEntry.index,
    stateHash: status.stateHash,
    eventLoopDelayMs: status.eventLoopDelayMs,
  };
}

function toMemberError(error: Error): MemberError {
  const rule = (error as { rule?: unknown }).rule;
  if (error instanceof InspectorError)
    return {
      code: error.code,
      rule: typeof rule === 'string' ? rule : null,
      message: error.message,
      hint: error.hint,
      exit: error.exitCode,
    };
  return { code: 'BUG', rule: null, message: error.message, hint: '', exit: EXIT.bug };
}

/** Removed members and learners are not shown as followers, because they cannot become leader. */
function displayRole({ memberId, role, isRemoved, members }: NodeStatus): string {
  if (isRemoved) return 'removed';
  return members.find((member) => member.id === memberId)?.role === 'learner' ? 'learner' : role;
}
