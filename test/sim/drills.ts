import type { Role } from '../../src/engine/raft/core/state.ts';
import type { Calls } from './calls.ts';
import type { Cluster } from './cluster.ts';
import type { Host } from './host.ts';
import { isolate } from './moments.ts';
import type { Prng } from './prng.ts';

const POLL_US = 10_000;
const GAP_US = { from: 100_000, until: 500_000 } as const;
/** A leader is there again after one election, or a few: ten of the longest election timeouts. */
const LEADERLESS_US = 3_000_000;
/** Then everybody who was away is back and up to date. */
const WHOLE_US = 5_000_000;
/** A leader whose disk hangs notices after five seconds. */
const HANG_US = 10_000_000;
const HANG_NOTICED_US = 6_000_000;
const HAND_OVER_MS = 1_500;
const LONE_US = 700_000;

type Drill = 'crash' | 'hand-over' | 'candidate' | 'hang';
const BRIEF: readonly Drill[] = ['crash', 'crash', 'hand-over', 'hand-over', 'candidate', 'candidate'];

/**
 * What a calm run rehearses, one thing at a time and on a cluster that is whole: the loss of a leader, hand-overs, a lone
 * candidate, a disk that hangs. What may fail under trouble has to work here, and in time.
 */
export class Drills {
  private isOver = false;
  /** What is still to come, the next one at the end. */
  private readonly program: Drill[];
  /** Whoever stands for election next is cut off, and the leader goes on. */
  private waitsForCandidate: Host | null = null;

  constructor(
    private readonly cluster: Cluster,
    private readonly calls: Calls,
    private readonly prng: Prng,
  ) {
    // What hangs takes most of the time, so it comes last.
    this.program = ['hang', ...prng.shuffled(BRIEF)];
  }

  start(): void {
    this.later(() => this.whenWhole(this.cluster.world.nowUs, (leader) => this.rehearse(leader)));
  }

  stop(): void {
    this.isOver = true;
    this.waitsForCandidate?.process?.resume();
    this.waitsForCandidate = null;
  }

  changedRole(host: Host, role: Role): void {
    const leader = this.waitsForCandidate;
    if (leader === null || role !== 'candidate') return;
    this.waitsForCandidate = null;
    this.cluster.world.counters.hit('lone-candidate');
    isolate(this.cluster, host, 'drill', LONE_US);
    leader.process?.resume();
    this.cluster.world.after(LONE_US, null, () => this.start());
  }

  private later(run: () => void): void {
    this.cluster.world.after(this.prng.between(GAP_US.from, GAP_US.until), null, () => {
      if (!this.isOver) run();
    });
  }

  private rehearse(leader: Host): void {
    const what = this.program.pop() ?? 'crash';
    if (what === 'hand-over') return this.handOver(leader);
    if (what === 'candidate') return this.loseCandidate(leader);
    if (what === 'hang') {
      leader.hang(this.prng.pick(['storing', 'applying']), HANG_US);
      return this.awaitSuccessor(leader, HANG_NOTICED_US + LEADERLESS_US, 'hung');
    }
    leader.kill('drill');
    this.awaitSuccessor(leader, LEADERLESS_US, 'crashed');
  }

  /** The leader is silent until somebody else stands for election. */
  private loseCandidate(leader: Host): void {
    this.waitsForCandidate = leader;
    leader.process?.pause();
    // Nobody may stand while most are silent: then the leader is simply back.
    this.cluster.world.after(1_000_000, null, () => {
      if (this.waitsForCandidate !== leader) return;
      this.waitsForCandidate = null;
      leader.process?.resume();
      this.start();
    });
  }

  /** Somebody leads anew and has committed in that term; who crashed may be back and win. */
  private awaitSuccessor(lost: Host, limitUs: number, how: string): void {
    const { world, truth } = this.cluster;
    const beganUs = world.nowUs;
    const lostTerm = lost.truth.disk.hardState.term;
    const poll = (): void => {
      if (this.isOver) return;
      const leader = this.cluster.leader();
      const tookUs = world.nowUs - beganUs;
      if (leader !== null && (leader.truth.state?.term ?? 0) > lostTerm && hasCommitted(leader)) {
        if (how === 'crashed') {
          world.counters.hit('leader-lost');
          world.counters.hit('leaderless-ms', Math.round(tookUs / 1000));
        }
        // Until the disk is back the cluster is not whole.
        return void world.after(how === 'hung' ? HANG_US - tookUs : 0, null, () => this.start());
      }
      if (tookUs <= limitUs) return void world.after(POLL_US, null, poll);
      truth.violate('time-to-leader', lost.id, `nobody leads ${Math.round(tookUs / 1000)} ms after the leader ${how}`);
    };
    poll();
  }

  private handOver(leader: Host): void {
    const { cluster, prng } = this;
    const others = cluster.memberIds().filter((id) => id !== leader.id);
    const to = prng.chance(0.5) ? null : prng.pick(others);
    this.calls.call(
      { client: 'drill', node: leader.id, timeoutUs: 2 * HAND_OVER_MS * 1000, isWrite: true },
      async (api) => api.transfer(to, { timeoutMs: HAND_OVER_MS }),
      () => {
        cluster.world.counters.hit('handed-over-in-calm');
        this.start();
      },
      ({ rule, message }) =>
        cluster.truth.violate(
          'hand-over',
          leader.id,
          `to ${to ?? 'anybody'} failed on a cluster that is whole: ${rule}, ${message}`,
        ),
    );
  }

  /** Everybody runs, follows one leader and is up to date but for what is under way. */
  private whenWhole(sinceUs: number, run: (leader: Host) => void): void {
    const { cluster } = this;
    const { world, truth } = cluster;
    if (this.isOver) return;
    const leader = cluster.leader();
    const members = cluster.memberIds().map((id) => cluster.hosts.get(id));
    const isWhole =
      leader !== null &&
      hasCommitted(leader) &&
      // A leader that is milliseconds old rightly refuses to hand over to a member whose first answer is under way.
      leader.truth.state?.leading?.peers.every(({ match }) => match > 0) === true &&
      members.every((host) => host?.node != null && host.truth.state?.leader === leader.id && isClose(host, leader));
    if (isWhole) return run(leader);
    if (world.nowUs - sinceUs <= WHOLE_US) return void world.after(POLL_US, null, () => this.whenWhole(sinceUs, run));
    const states = members.map((host) => `${host?.id} at term ${host?.truth.state?.term}`);
    truth.violate(
      'time-to-leader',
      'cluster',
      `not whole again ${WHOLE_US / 1e6} s after a drill: ${states.join(', ')}`,
    );
  }
}

function hasCommitted({ truth: { state, view } }: Host): boolean {
  return state !== null && view.term(state.commit) === state.term;
}

function isClose(host: Host, leader: Host): boolean {
  return (host.truth.state?.commit ?? 0) + 50 >= (leader.truth.state?.commit ?? 0);
}
