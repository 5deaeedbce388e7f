import { type DrillFile, type DrillLoad, FieldError } from './drill-file.ts';
import { type Fault, faultSchema } from './fault.ts';
import { NOTHING_LOST, type Scenario } from './scenario.ts';

/** A named fault, or a named sequence of faults. */
export interface Preset extends Pick<Scenario, 'name' | 'title' | 'topic' | 'timing' | 'nodes' | 'limits'> {
  readonly faults: readonly Fault[];
  readonly load: Partial<DrillLoad>;
}

type Loose = Parameters<typeof faultSchema.parse>[0];

function preset(
  name: string,
  topic: string,
  title: string,
  faults: Loose[],
  more: Partial<Pick<Preset, 'timing' | 'nodes' | 'limits' | 'load'>> = {},
): Preset {
  const { limits, ...rest } = more;
  return {
    name,
    title,
    topic,
    timing: 'fast',
    nodes: 3,
    load: {},
    ...rest,
    faults: faults.map((fault) => faultSchema.parse(fault)),
    limits: { rtoMs: 60_000, ...NOTHING_LOST, ...limits },
  };
}

/** Each preset is a drill of its own, and can also be listed under `faults` in a drill file. */
export const PRESETS: readonly Preset[] = [
  preset(
    'delay-200-50',
    'network',
    'every link 200 ms slow, with 50 ms of jitter',
    [{ kind: 'delay', target: 'all', delayMs: 200, jitterMs: 50, forMs: 10_000 }],
    { timing: 'calm' },
  ),
  preset(
    'loss-30',
    'network',
    '30 % of all messages are lost',
    [{ kind: 'messages', target: 'all', action: 'drop', chance: 0.3, forMs: 10_000 }],
    { timing: 'calm' },
  ),
  preset('duplicate-30', 'network', '30 % of all messages arrive twice', [
    { kind: 'messages', target: 'all', action: 'duplicate', chance: 0.3, forMs: 5000 },
  ]),
  preset('reorder-30', 'network', '30 % of all messages arrive out of order', [
    { kind: 'messages', target: 'all', action: 'reorder', chance: 0.3, forMs: 5000 },
  ]),
  preset(
    'leader-isolated',
    'network',
    'the leader is cut off',
    [{ kind: 'disconnect', target: 'leader', forMs: 5000 }],
    { limits: { electionMs: 2000 } },
  ),
  preset('follower-isolated', 'network', 'a follower is cut off; the majority goes on', [
    { kind: 'disconnect', target: 'follower', forMs: 5000 },
  ]),
  preset('one-way', 'network', 'messages from the leader are lost, messages to it arrive', [
    { kind: 'one-way', target: 'leader', forMs: 5000 },
  ]),
  preset(
    'cluster-split',
    'network',
    'five members split into 2, 2 and 1: no side has a majority',
    [{ kind: 'split', target: 'leader', sizes: [2, 2, 1], forMs: 4000 }],
    { nodes: 5 },
  ),
  preset(
    'delay-spike',
    'network',
    'half a second of delay on every link, for three seconds',
    [{ kind: 'delay', target: 'all', delayMs: 500, forMs: 3000 }],
    { timing: 'calm' },
  ),
  preset(
    'delay-100-500',
    'network',
    '100 to 500 ms for ten seconds: clients that retry succeed',
    [{ kind: 'delay', target: 'all', delayMs: 100, jitterMs: 400, forMs: 10_000 }],
    { timing: 'calm', load: { clients: 64, timeoutMs: 10_000 }, limits: { failureRatePercent: 0 } },
  ),
  preset(
    'loss-100',
    'network',
    'the leader is unreachable for a minute, and steps down',
    [{ kind: 'disconnect', target: 'leader', how: 'stall', forMs: 60_000 }],
    { limits: { electionMs: 2000 } },
  ),
  preset('leader-killed', 'process', 'kill -9 of the leader', [{ kind: 'kill', target: 'leader', forMs: 3000 }], {
    limits: { electionMs: 1000 },
  }),
  preset('leader-paused', 'process', 'the leader stops for three seconds and goes on', [
    { kind: 'pause', target: 'leader', forMs: 3000 },
  ]),
  preset('fsync-loss', 'storage', 'a commit of the leader fails and is not on the disk', [
    { kind: 'disk', target: 'leader', fails: 'EIO', lands: false, forMs: 3000 },
  ]),
  preset('fsync-lies', 'storage', 'a commit of the leader is reported as failed, but reached the disk', [
    { kind: 'disk', target: 'leader', fails: 'EIO', lands: true, forMs: 3000 },
  ]),
  preset('full-disk', 'storage', "the leader's disk is full", [
    { kind: 'disk', target: 'leader', fails: 'ENOSPC', forMs: 3000 },
  ]),
  preset('storage-blocked', 'storage', 'a follower cannot write to its disk', [
    { kind: 'disk', target: 'follower', parts: ['raft', 'state', 'snapshots'], fails: 'EIO', forMs: 3000 },
  ]),
  preset('slow-disk', 'storage', 'every commit on the leader takes five seconds, for thirty seconds', [
    { kind: 'disk', target: 'leader', delayMs: 5000, forMs: 30_000 },
  ]),
  preset('clock-ahead', 'clock', "a follower's clock is five seconds ahead and runs twice as fast", [
    { kind: 'clock', target: 'follower', rate: 2, wallOffsetMs: 5000, forMs: 5000 },
  ]),
  preset('partition-fast-clock', 'combined', 'a follower with a fast clock is cut off, and comes back', [
    { kind: 'clock', target: 'n1', rate: 2, forMs: 8000 },
    { kind: 'disconnect', target: 'n1', atMs: 1000, forMs: 4000 },
  ]),
  preset(
    'delay-term-conflict',
    'combined',
    'links are slow while the leader is cut off',
    [
      { kind: 'delay', target: 'all', delayMs: 100, jitterMs: 50, forMs: 8000 },
      { kind: 'disconnect', target: 'leader', atMs: 2000, forMs: 4000 },
    ],
    { timing: 'calm' },
  ),
  preset('old-leader-returns', 'combined', 'a leader comes back with the term it had', [
    { kind: 'pause', target: 'leader', forMs: 4000 },
    { kind: 'delay', target: 'all', delayMs: 20, atMs: 3000, forMs: 3000 },
  ]),
  preset(
    'delay-then-stop',
    'combined',
    'links of the leader are two seconds slow, then it is stopped',
    [
      { kind: 'delay', target: 'leader', delayMs: 2000, forMs: 30_000 },
      { kind: 'stop', target: 'leader', atMs: 10_000, forMs: 10_000 },
    ],
    { timing: 'calm' },
  ),
  preset('flapping', 'network', 'a follower loses its links again and again', [
    { kind: 'flapping', target: 'follower', everyMs: 800, forMs: 8000 },
  ]),
];

export function findPreset(name: string): Preset | undefined {
  return PRESETS.find((preset) => preset.name === name);
}

/** Replaces the presets in a file's faults with what they stand for. @throws {UsageError} For an unknown name. */
export function expandFaults(file: Pick<DrillFile, 'faults'>): Fault[] {
  return file.faults.flatMap((listed, at): Fault[] => {
    if (!('preset' in listed)) return [listed];
    const found = findPreset(listed.preset);
    if (found === undefined)
      throw new FieldError(
        ['faults', at, 'preset'],
        `unknown fault ${listed.preset}`,
        `Known faults: ${PRESETS.map(({ name }) => name).join(', ')}`,
      );
    return found.faults.map((fault) =>
      faultSchema.parse({
        ...fault,
        atMs: fault.atMs + (listed.atMs ?? 0),
        forMs: listed.forMs ?? fault.forMs,
        target: listed.target ?? fault.target,
      }),
    );
  });
}

const ROLES: readonly string[] = ['leader', 'follower', 'followers', 'all'];

/** @throws {UsageError} When a fault names a member, or parts, that a cluster of this size does not have. */
export function checkTargets(faults: readonly Fault[], nodes: number): void {
  const members = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
  for (const fault of faults) {
    if (!ROLES.includes(fault.target) && !members.includes(fault.target))
      throw new FieldError(
        ['faults'],
        `unknown member ${fault.target}`,
        `Use a member (${members.join(', ')}) or a role (${ROLES.join(', ')})`,
      );
    if (fault.kind !== 'split') continue;
    const sum = fault.sizes.reduce((all, size) => all + size, 0);
    if (sum !== nodes)
      throw new FieldError(
        ['faults'],
        `sizes ${fault.sizes.join(' | ')} add up to ${sum} members, but the cluster has ${nodes}`,
        `Set nodes: ${sum}, or change the sizes`,
      );
  }
}
