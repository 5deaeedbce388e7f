import { z } from 'zod';

/** The fault of one directed link, which consists of the connections that one member opens to another. */
export const linkFaultSchema = z.strictObject({
  /** `cut` resets existing and new connections. `stall` keeps them open but reads nothing from them. */
  mode: z.enum(['cut', 'stall']).nullable(),
  /** The direction that a stall blocks. `forward` is from the member that opened the connection. */
  stalls: z.enum(['forward', 'backward', 'both']).default('both'),
  delayMs: z.number().min(0).max(60_000).default(0),
  /** A random extra delay of up to this much. Bytes keep their order. */
  jitterMs: z.number().min(0).max(60_000).default(0),
  /** Null for no limit. */
  bytesPerSecond: z.int().min(1).nullable().default(null),
});

export type LinkFault = z.output<typeof linkFaultSchema>;

export const NO_FAULT: LinkFault = { mode: null, stalls: 'both', delayMs: 0, jitterMs: 0, bytesPerSecond: null };

export function isFaulty(fault: LinkFault): boolean {
  return fault.mode !== null || fault.delayMs > 0 || fault.jitterMs > 0 || fault.bytesPerSecond !== null;
}

/** Describes a fault, such as `cut` or `delay 50 ms + up to 20 ms`. */
export function showFault(fault: LinkFault): string {
  const words: string[] = [];
  if (fault.mode !== null)
    words.push(fault.mode === 'stall' && fault.stalls !== 'both' ? `stall ${fault.stalls}` : fault.mode);
  if (fault.delayMs > 0 || fault.jitterMs > 0)
    words.push(`delay ${fault.delayMs} ms${fault.jitterMs > 0 ? ` + up to ${fault.jitterMs} ms` : ''}`);
  if (fault.bytesPerSecond !== null) words.push(`${fault.bytesPerSecond} B/s`);
  return words.join(', ');
}

const messageFault = z.strictObject({
  /** Message kinds such as `append`, `append-reply`, `vote`, `heartbeat` or `snapshot-chunk`. Null for all. */
  kinds: z.array(z.string()).min(1).nullable().default(null),
  /** The recipients. Null for all. */
  to: z.array(z.string()).min(1).nullable().default(null),
  /** `hold` keeps messages until the fault ends, and then sends them in order. `reorder` lets later ones overtake. */
  action: z.enum(['drop', 'duplicate', 'reorder', 'hold']),
  /** The fraction of the messages that is affected. */
  chance: z.number().min(0).max(1).default(1),
});

const diskFault = z.strictObject({
  /** `raft`: log and hard state; `state`: the state machine's store; `snapshots`: snapshot files. */
  part: z.enum(['raft', 'state', 'snapshots']),
  /** Added to each commit or fsync. */
  delayMs: z.number().min(0).max(60_000).default(0),
  /** Every commit, fsync and write fails from now on, the way an operating system reports it. */
  fails: z.enum(['ENOSPC', 'EIO']).nullable().default(null),
  /** Whether a failed commit reaches the disk anyway. A real error leaves this open, too. */
  lands: z.boolean().default(false),
});

const clockFault = z.strictObject({
  /** Seconds that pass for the member in one real second. */
  rate: z.number().min(0.1).max(10).default(1),
  /** Added to the wall clock. The monotonic clock never jumps. */
  wallOffsetMs: z.int().min(-1e13).max(1e13).default(0),
});

/** The faults inside one member of a practice cluster. They replace its previous faults. */
export const memberFaultsSchema = z.strictObject({
  messages: z.array(messageFault).max(32).default([]),
  disk: z.array(diskFault).max(3).default([]),
  clock: clockFault.prefault({}),
  /** Committed entries wait in front of the state machine. */
  holdsApplying: z.boolean().optional(),
});

export type MessageFault = z.output<typeof messageFault>;
export type DiskFault = z.output<typeof diskFault>;
export type MemberFaults = z.output<typeof memberFaultsSchema>;

export const NO_MEMBER_FAULTS: MemberFaults = memberFaultsSchema.parse({});

/** Describes each fault in a short phrase. */
export function showMemberFaults(faults: MemberFaults): string[] {
  return [
    ...faults.messages.map(({ action, kinds, to, chance }) =>
      [
        `${action} ${kinds?.join(',') ?? 'messages'}`,
        ...(to === null ? [] : [`to ${to.join(',')}`]),
        ...(chance < 1 ? [`(${Math.round(chance * 100)} %)`] : []),
      ].join(' '),
    ),
    ...faults.disk.map((fault) =>
      [`${fault.part}:`, fault.delayMs > 0 ? `fsync + ${fault.delayMs} ms` : '', fault.fails ?? '']
        .filter((word) => word !== '')
        .join(' '),
    ),
    ...(faults.holdsApplying === true ? ['hold applying'] : []),
    ...(faults.clock.rate === 1 ? [] : [`clock x${faults.clock.rate}`]),
    ...(faults.clock.wallOffsetMs === 0
      ? []
      : [`wall clock ${faults.clock.wallOffsetMs > 0 ? '+' : ''}${faults.clock.wallOffsetMs} ms`]),
  ];
}
