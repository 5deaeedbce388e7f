// An internal network has no published ports. Connections from this machine get there through a helper, which runs nc.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import type { HostResult, HostRunOptions } from '../host.ts';
import { Relay, type RelayPlace } from '../kubernetes/relay.ts';
import type { Engine } from './engine.ts';
import { Helper } from './helper.ts';
import type { Inspected } from './inspected.ts';

/** The beginning of the names of the networks and volumes that a restore drill makes. */
export const DRILL_PREFIX = 'raft-inspector-drill-';

/** A helper on one network, which starts when it is first needed and ends with this process. */
export class Entrance implements RelayPlace {
  private readonly relay = new Relay(this);
  private helper: Promise<Helper> | null = null;
  /** The listeners that have answered, each as its address and the start of its container. */
  readonly answered = new Set<string>();

  constructor(private readonly start: () => Promise<Helper>) {}

  /** Returns a port of this machine that leads to the address. */
  forward(address: string): Promise<string> {
    return this.relay.forward(address);
  }

  async run(script: string, args: readonly string[] = [], options: HostRunOptions = {}): Promise<HostResult> {
    return (await this.open()).run(script, args, options);
  }

  async spawn(command: readonly string[]): Promise<ChildProcessWithoutNullStreams> {
    return (await this.open()).spawn(command);
  }

  async open(): Promise<Helper> {
    const known = (this.helper ??= this.start());
    const forget = (): void => void (this.helper === known && (this.helper = null));
    const helper = await known.catch((error: unknown) => {
      forget();
      throw error;
    });
    if (!helper.hasEnded) return helper;
    forget();
    return (this.helper ??= this.start());
  }

  async close(): Promise<void> {
    const { helper } = this;
    this.helper = null;
    await this.relay.close();
    await (await helper?.catch(() => null))?.remove();
  }
}

/** All hosts of this process share them, because a helper takes most of a second to start. */
const entrances = new Map<string, Entrance>();

function shared(key: string, start: () => Promise<Helper>): Entrance {
  const entrance = entrances.get(key) ?? new Entrance(start);
  entrances.set(key, entrance);
  return entrance;
}

export function entranceTo(engine: Engine, network: string, image: string): Entrance {
  return shared(network, () => Helper.startOn(engine, network, image));
}

/** It lasts until the container stops. With an address of its own, it could take the fixed one of a stopped server. */
export function entranceOf(engine: Engine, { Id, State }: Inspected, image: string): Entrance {
  return shared(`${Id} ${State.StartedAt}`, () => Helper.startOn(engine, `container:${Id}`, image));
}

export async function closeEntranceTo(network: string): Promise<void> {
  await entrances.get(network)?.close();
}

/** The network to which a drill has moved a running container, and its address there. */
export function drillNetworkOf({ NetworkSettings }: Inspected): { name: string; address: string } | null {
  const [only, other] = Object.entries(NetworkSettings.Networks);
  if (only === undefined || other !== undefined || !only[0].startsWith(DRILL_PREFIX)) return null;
  return { name: only[0], address: only[1].IPAddress };
}
