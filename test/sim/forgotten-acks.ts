import type { Cluster } from './cluster.ts';
import type { DiskImage, Host } from './host.ts';
import type { Prng } from './prng.ts';
import type { SimProcess } from './sim-process.ts';

const POLL_US = 5_000;
const PATIENCE_US = 6_000_000;

/** A follower whose acknowledgements are kept back, and its disk as it was when that began. */
interface Silenced {
  readonly host: Host;
  readonly leader: Host;
  readonly process: SimProcess;
  readonly leaderProcess: SimProcess | null;
  readonly image: DiskImage;
}

/**
 * A follower stores entries, and what it says of them is late. It loses power, and its disk turns out to have lost them
 * again. Nobody had counted them, so nothing is wrong yet; but then the late acknowledgements arrive, from a process that
 * has ended since, and whoever counts them counts copies that are no more.
 */
export class ForgottenAcks {
  /** One strike at a time for each: the end of the first would let through what the second has to keep back. */
  private readonly struck = new Set<Host>();

  constructor(private readonly cluster: Cluster) {}

  /** Does nothing when the follower drawn is not fit for it. */
  strike(leader: Host, prng: Prng): void {
    const { world, network } = this.cluster;
    const host = prng.pick(this.cluster.running());
    const { process, truth } = host;
    const peer = leader.truth.state?.leading?.peers.find(({ id }) => id === host.id);
    const isFit =
      host !== leader &&
      !this.struck.has(host) &&
      process !== null &&
      host.node !== null &&
      !truth.isLost &&
      !host.isDamaged &&
      peer?.state === 'replicate' &&
      this.isCalm(host, leader);
    if (!isFit) return;
    const silenced = { host, leader, process, leaderProcess: leader.process, image: host.image() };
    this.struck.add(host);
    network.hold(host.id, leader.id);
    world.after(prng.between(60_000, 200_000), null, () => this.lose(silenced));
  }

  /** In the leader's term, and without a candidacy or a vote that could be lost. */
  private isCalm({ truth }: Host, leader: Host): boolean {
    const term = leader.truth.state?.term;
    return (
      leader.truth.state?.role === 'leader' &&
      truth.state?.term === term &&
      truth.state?.role === 'follower' &&
      truth.disk.hardState.term === term
    );
  }

  private lose({ host, leader, process, leaderProcess, image }: Silenced): void {
    const { world, network } = this.cluster;
    this.struck.delete(host);
    const held = network.release(host.id, leader.id);
    const { hardState, log } = host.truth.disk;
    const hasSame = hardState.term === image.term && hardState.vote === image.vote;
    const isFit =
      host.process === process &&
      process.isAlive &&
      leader.process === leaderProcess &&
      this.isCalm(host, leader) &&
      hasSame &&
      log.last > image.last &&
      !host.truth.isLost &&
      !world.faults.isHealed;
    if (!isFit) {
      // Then it was a delay, and nothing more.
      for (const envelope of held) network.deliverLate(envelope);
      return;
    }
    world.counters.hit('forgotten-acks');
    host.kill('its disk lost what nobody had heard of');
    host.forget(image);
    const known = this.livesKnown(leader, host);
    this.whenHeard(host, leader, known, world.nowUs + PATIENCE_US, () => {
      for (const envelope of held) if (envelope.body.kind === 'append-reply') network.deliverLate(envelope);
    });
  }

  private livesKnown(leader: Host, host: Host): number {
    return leader.truth.state?.leading?.peers.find(({ id }) => id === host.id)?.incarnation ?? 0;
  }

  /** The leader has had an answer from the next process. */
  private whenHeard(host: Host, leader: Host, known: number, untilUs: number, run: () => void): void {
    const { world } = this.cluster;
    if (world.nowUs >= untilUs || leader.truth.state?.role !== 'leader') return;
    if (this.livesKnown(leader, host) > known) return run();
    world.after(POLL_US, null, () => this.whenHeard(host, leader, known, untilUs, run));
  }
}
