import { isLoopback } from '../../live/client-listener.ts';
import { unlessFailed } from '../../live/failures.ts';
import { joinAddress, splitAddress } from '../../system/route.ts';
import { HostError, type Reach, type ReachOptions } from '../host.ts';
import { tryConnection } from '../try-connection.ts';
import { addressesOf } from './objects.ts';
import { isRunning } from './pod-standing.ts';
import { Relay, type RelayPlace } from './relay.ts';
import type { PodSession } from './session.ts';

/** The connections of one pod. They use port-forwards, and a relay beside that pod where no kubelet can carry them. */
export class PodNetwork {
  private readonly relays = new Map<RelayPlace, Relay>();

  /** @param openPlace Returns a running container that sees the network as the pod does. */
  constructor(
    private readonly session: PodSession,
    private readonly name: string,
    private readonly openPlace: () => Promise<RelayPlace>,
  ) {}

  async forward(address: string): Promise<string> {
    const pod = await this.findPodAt(address);
    if (pod === null) return (await this.openRelay()).forward(address);
    const { port } = splitAddress(address);
    const lost = await this.findLostAddress(pod, port);
    return lost === null ? (await this.session.forwardTo(pod, port)).address() : (await this.openRelay()).forward(lost);
  }

  async reach(address: string, timeoutMs: number, options: ReachOptions): Promise<Reach> {
    const pod = await this.findPodAt(address);
    if (pod === null) return options.toForward === true ? 'silent' : this.reachFromInside(address, timeoutMs);
    const { port } = splitAddress(address);
    const lost = await this.findLostAddress(pod, port);
    if (lost !== null) return this.reachFromInside(lost, timeoutMs);
    const forwarded = await (await this.session.forwardTo(pod, port)).reach(timeoutMs);
    // A port-forward that fails says nothing about the server. Its kubelet may have ended a moment ago.
    const isOpenQuestion = forwarded === 'silent' && options.toForward !== true && pod !== this.name;
    return isOpenQuestion ? this.reachFromInside(address, timeoutMs) : forwarded;
  }

  /** Opens the relay ahead of its use, so that its start does not count towards the time of a call. */
  async prepareRelay(): Promise<void> {
    await unlessFailed(this.openRelay());
  }

  async close(): Promise<void> {
    await Promise.all([...this.relays.values()].map((relay) => relay.close()));
  }

  private async findPodAt(address: string): Promise<string | null> {
    const { host } = splitAddress(address);
    return isLoopback(host) ? this.name : (await this.session.workload()).findPodAt(host);
  }

  /** The address of another pod that was last seen running on a lost node. Its name may be gone from the DNS. */
  private async findLostAddress(name: string, port: number): Promise<string | null> {
    if (name === this.name) return null;
    const lost = await (await this.session.workload()).findPodsOnLostNodes();
    const [ip] = addressesOf(lost.find((pod) => pod.metadata.name === name && isRunning(pod)) ?? null);
    return ip === undefined ? null : joinAddress(ip, port);
  }

  private async reachFromInside(address: string, timeoutMs: number): Promise<Reach> {
    const answer = await tryConnection(await this.openPlace(), address, timeoutMs);
    if (answer !== null) return answer;
    const hint = 'Name an image that has nc with --helper-image';
    throw new HostError(this.name, 'forwarding', `the helper pod of ${this.name} cannot try a connection`, hint);
  }

  private async openRelay(): Promise<Relay> {
    const place = await this.openPlace();
    const relay = this.relays.get(place) ?? new Relay(place);
    this.relays.set(place, relay);
    return relay;
  }
}
