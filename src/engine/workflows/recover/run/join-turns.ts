// Which hosts join at the same time. Autopilot adds and promotes servers one at a time by itself, after watching each for
// 10 to 20 s, and they can spend that time together.
import { settleAll } from '../../../system/parallel.ts';

/** Three empty servers that meet each other before a member may found a cluster, if `bootstrap_expect` cannot be removed. */
const MOST_AT_ONCE = 2;

export interface Joining {
  readonly joinsByItself: boolean;
  /** Whether it is a host whose settings this tool can change. */
  readonly changesSettings: boolean;
  /** Whether its server is down, so that no majority counts on it. */
  readonly isDown: boolean;
  /** Whether an interrupted run has started it as a new member. */
  readonly isUnderWay: boolean;
}

/** Returns the turns in their order, each with the hosts that join in it. */
export function planTurns<Host extends Joining>(joiners: readonly Host[]): Host[][] {
  // A member that was half added keeps the cluster from taking another.
  const inOrder = joiners.toSorted((a, b) => Number(b.isUnderWay) - Number(a.isUnderWay));
  const mayShare = joiners.every(
    (each) => each.joinsByItself && each.changesSettings && each.isDown && !each.isUnderWay,
  );
  const size = mayShare ? MOST_AT_ONCE : 1;
  return inOrder.flatMap((_, at) => (at % size === 0 ? [inOrder.slice(at, at + size)] : []));
}

/**
 * Takes one host after the other up to its start, because that edits settings and blocks for the members of that moment.
 * They then go on together. After a failure, the hosts before it still join, and those after it are not touched.
 * @param join Has to await `beforeStart` before it starts its server.
 */
export async function joinSideBySide<Host>(
  hosts: readonly Host[],
  join: (host: Host, earlier: readonly Host[], beforeStart: () => Promise<void>) => Promise<void>,
): Promise<void> {
  let release!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  const joins: Promise<void>[] = [];
  for (const [at, host] of hosts.entries()) {
    const isReady = await new Promise<boolean>((resolve) => {
      const joining = join(host, hosts.slice(0, at), () => {
        resolve(true);
        return released;
      });
      joins.push(joining);
      joining.then(
        () => resolve(true),
        () => resolve(false),
      );
    });
    if (!isReady) break;
  }
  release();
  await settleAll(joins);
}
