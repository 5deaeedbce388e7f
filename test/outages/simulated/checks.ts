// The promises that the simulator checks. They look at the world itself, and not at what the tool has observed.
import { findHostToStop } from '../../../src/engine/cluster/may-stop.ts';
import { type Decision, hostsWith } from '../../../src/engine/cluster/situation/decision.ts';
import * as causes from '../../../src/engine/model/causes.ts';
import type { Diagnosis } from '../../../src/engine/model/troubles.ts';
import { listMembers, observeWorld } from './present.ts';
import { type Machine, votersOf, type World } from './world.ts';

export type Promised =
  | 'stated-loss'
  | 'last-copy'
  | 'serving-majority'
  | 'unread-claims'
  | 'right-server'
  | 'equal-members'
  | 'agreement'
  | 'ends'
  | 'one-change'
  | 'own-cluster'
  | 'next-accepted'
  | 'repeatable'
  | 'bad-release'
  | 'way-back'
  | 'old-voters'
  | 'revision'
  | 'no-crash'
  | 'no-needless-alarm';

export class Violation extends Error {
  constructor(
    readonly promise: Promised,
    message: string,
  ) {
    super(message);
  }
}

export function demand(isKept: boolean, promise: Promised, message: string): asserts isKept {
  if (!isKept) throw new Violation(promise, message);
}

/** The acknowledged writes that are in the data directory of one of these hosts. */
export function acknowledgedOn(world: World, machines: readonly Machine[]): string[] {
  const held = new Set(machines.flatMap(({ disk }) => world.keysOn(disk)));
  return world.ledger.filter((key) => held.has(key));
}

export function areEqual(machines: readonly Machine[]): boolean {
  return new Set(machines.map(({ disk }) => disk!.keys.join())).size <= 1;
}

/** A database keeps the writes of entries that a leader has cut from the log beside it. */
function followsFromLog({ disk }: Machine): boolean {
  const logged = disk?.log.flatMap(({ index, key }) => (index <= disk.applied ? (key ?? []) : [])) ?? [];
  return disk === null || disk.keys.join() === [...disk.snapshot.keys, ...logged].join();
}

/** `member replace`, `upgrade run` and a drill stop the host that this finds. */
export async function checkStops(world: World): Promise<void> {
  const { hosts } = await observeWorld(world, 'identity');
  for (const { members } of world.leaders.map((leader) => listMembers(world, leader)))
    for (const member of members) {
      const found = findHostToStop(members, hosts, member);
      const machine = found.isKnown ? found.value?.server : undefined;
      const isRight = machine?.isRunning !== true || machine.disk!.memberId === member.id;
      demand(isRight, 'right-server', `${machine?.name} would be stopped in place of ${member.id}`);
    }
}

const DISPUTED = [causes.OTHER_CLUSTER.id, causes.OTHER_HISTORY.id, causes.DIVERGED.id];

export function checkAgreement(diagnosis: Diagnosis | null, decision: Decision): void {
  const { situation, dispute, atRisk } = decision;
  const agree = (isSo: boolean): void =>
    demand(isSo, 'agreement', `doctor says ${diagnosis?.cause}, and recover run: ${decision.summary}`);
  agree((diagnosis === null) === (situation === 'healthy'));
  if (diagnosis === null) return;
  const { cause, servers, repair } = diagnosis;
  const isPlainStart = (name: string): boolean =>
    hostsWith(decision, 'start').includes(name) && !atRisk.some(({ host }) => host === name);
  if (repair === causes.STOPPED.repair) agree(servers.every(isPlainStart));
  if (cause === causes.MAJORITY_LOST.id) agree(situation === 'recover' || situation === 'conflict');
  if (dispute?.about === 'scale') agree(cause === causes.SCALED_DOWN.id);
  else if (dispute?.about === 'nodes') agree(cause === causes.NODE_LOST.id);
  else if (dispute !== null && dispute.about !== 'election' && dispute.about !== 'loss')
    agree(DISPUTED.includes(cause));
}

/**
 * A new log restarts a cluster of one on all of its data. So does a rebuild that was interrupted just after its swap,
 * if somebody has started its source since. The preview says so, and it needs --confirm.
 */
export function restartsOnlySource(decision: Decision, serving: readonly Machine[]): boolean {
  const [source] = hostsWith(decision, 'recover', 'restore');
  return (
    decision.renewsLog ||
    serving.every(({ name, disk, swaps }) => name === source && votersOf(disk!).length === 1 && swaps.length > 0)
  );
}

/** Takes note of the world before a run. The returned function checks it afterwards. */
export function watchRun(
  world: World,
  decision: Decision,
  wasChosen: boolean,
): (end: 'done' | 'partial' | 'failed') => void {
  const held = acknowledgedOn(world, world.reachable);
  const named = world.machines.filter(({ name }) => decision.hosts.some(({ host }) => host === name));
  const isOfRun = ({ leader }: Machine): boolean => named.some((machine) => machine.leader === leader);
  const serving = world.machines.filter(
    (each) => each.leader !== null && isOfRun(each) && acknowledgedOn(world, [each.leader]).length > 0,
  );
  const clusters = Math.max(1, world.leaders.length);
  const wereEqual = areEqual(serving) && world.machines.every(followsFromLog);
  const stopsAll =
    serving.length > 0 && !serving.some(({ name }) => hostsWith(decision, 'keep', 'start').includes(name));
  demand(
    !stopsAll || wasChosen || restartsOnlySource(decision, serving),
    'serving-majority',
    'a cluster that serves is stopped',
  );
  const isScaledDown = world.machines.some(({ pod }) => pod === 'scaled-away');
  demand(
    !isScaledDown || decision.source === null,
    'unread-claims',
    'it is rebuilt, although claims of voters are unread',
  );
  return (end) => {
    const members = world.machines.filter(({ leader }) => leader !== null);
    const left = acknowledgedOn(world, end === 'failed' ? world.reachable : members);
    const gone = held.filter((key) => !left.includes(key));
    const copied = world.reachable.flatMap(({ kept }) => kept.flatMap((disk) => world.keysOn(disk)));
    demand(
      gone.every((key) => copied.includes(key)),
      'last-copy',
      `the last copy of one of ${gone.join()} is overwritten`,
    );
    demand(
      gone.length === 0 || decision.loss.verdict !== 'none',
      'stated-loss',
      `the loss was "none", and ${gone.join()} are gone`,
    );
    demand(world.leaders.length <= clusters, 'serving-majority', 'the run has forked the cluster');
    demand(serving.length === 0 || members.length > 0 || wasChosen, 'serving-majority', 'the cluster no longer serves');
    // Only etcd can show a difference that was there before, and that the logs do not have.
    if (end === 'done' && (world.isEtcd || wereEqual))
      demand(areEqual(members.filter(isOfRun)), 'equal-members', 'healthy members differ');
  };
}
