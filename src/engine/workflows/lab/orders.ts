import { z } from 'zod';
import type { ExitCode, RuleId } from '../../errors.ts';
import { linkFaultSchema, type MemberFaults, memberFaultsSchema } from './faults.ts';

/** A directed link from the member that opens the connections to the member that accepts them. */
export const linkSchema = z.strictObject({ from: z.string(), to: z.string() });
export type Link = z.output<typeof linkSchema>;

/** The orders that the supervisor accepts on its socket. An order and its reply are one line of JSON each. */
export const orderSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('status') }),
  /**
   * Starts a stopped member. An unknown id refers to the recovered member in the directory of that name, or else
   * creates a new member. A member that was recovered in place starts under its new id.
   */
  z.strictObject({ kind: z.literal('start'), id: z.string() }),
  z.strictObject({
    kind: z.literal('kill'),
    ids: z.array(z.string()).min(1),
    signal: z.enum(['SIGKILL', 'SIGTERM', 'SIGSTOP', 'SIGCONT']),
  }),
  z.strictObject({ kind: z.literal('links'), links: z.array(linkSchema).min(1), fault: linkFaultSchema }),
  z.strictObject({ kind: z.literal('faults'), id: z.string(), faults: memberFaultsSchema }),
  /** Ends all faults of links and members, and resumes paused members. */
  z.strictObject({ kind: z.literal('heal') }),
  z.strictObject({ kind: z.literal('down') }),
]);
/** An order as it is sent, in which fields that have defaults may be omitted. */
export type Order = z.input<typeof orderSchema>;
/** An order with its defaults filled in. */
export type CheckedOrder = z.output<typeof orderSchema>;

/** `silent` means that the member's process is running but does not answer. */
export type MemberState = 'starting' | 'running' | 'silent' | 'paused' | 'killed' | 'failed' | 'stopped';

/** One member of a lab. The values that the member itself reports are null if it did not answer. */
export interface LabMemberStatus extends MemberSelfReport {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  /** The `host:port` of its HTTP gateway, which the config and registry state machines have. */
  readonly http?: string;
  readonly dataDir: string;
  readonly origin: 'initial' | 'joined' | 'recovered';
  readonly generation: number;
  readonly pid: number | null;
  readonly state: MemberState;
  /** How its last process ended. */
  readonly ended: {
    readonly code: number | null;
    readonly signal: string | null;
    readonly error: MemberError | null;
  } | null;
  readonly faults: readonly string[];
}

/** The error with which a member exited, as in its last log line. */
export interface MemberError {
  readonly code: string;
  readonly rule: string | null;
  readonly message: string;
  readonly hint: string;
  readonly exit: ExitCode;
}

export interface LabLinkStatus extends Link {
  readonly port: number;
  readonly connections: number;
  /** Null if the link works normally. */
  readonly fault: string | null;
}

export interface LabStatus {
  readonly dir: string;
  readonly clusterId: string;
  readonly machine: string;
  readonly timing: 'fast' | 'calm';
  /** The generation of the cluster, which refuses members of older generations. */
  readonly generation: number;
  readonly isRunning: boolean;
  readonly supervisor: { readonly pid: number; readonly startedAt: string; readonly endsAt: string } | null;
  /** The leader with the highest term, or null if there is none. */
  readonly leader: string | null;
  readonly members: readonly LabMemberStatus[];
  readonly links: readonly LabLinkStatus[];
}

/** The error of an order that could not be carried out. */
export type ReplyError = Pick<MemberError, 'message' | 'hint' | 'exit'> &
  ({ readonly kind: 'refused'; readonly rule: RuleId } | { readonly kind: 'usage' | 'failed'; readonly rule: string });

export type Reply = { ok: true; status: LabStatus } | { ok: false; error: ReplyError };

/** A message from the supervisor to a member, sent over the IPC channel of the child process. */
export type ToMember =
  | { readonly kind: 'world'; readonly links: Readonly<Record<string, string>>; readonly faults: MemberFaults }
  | { readonly kind: 'status'; readonly id: number };

/** A message from a member to its supervisor. */
export type FromMember =
  | { readonly kind: 'ready' }
  | { readonly kind: 'status'; readonly id: number; readonly status: MemberSelfReport }
  | { readonly kind: 'ended'; readonly error: MemberError };

/** The part of its status that a member reports itself. */
export interface MemberSelfReport {
  readonly role: string | null;
  readonly term: number | null;
  readonly leader: string | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  readonly firstIndex: number | null;
  readonly lastIndex: number | null;
  readonly stateHash: string | null;
  readonly eventLoopDelayMs: number | null;
}
