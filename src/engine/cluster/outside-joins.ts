// Whether the join settings of a server would take it into another cluster than the one that it is started for.
import { RefusedError } from '../errors.ts';
import type { JoinAnswer, JoinTarget } from '../live/join-ways.ts';
import { type Forecast, mergeForecasts } from '../model/forecast.ts';
import { showList } from '../model/measure-words.ts';
import { addressOf, splitAddress } from '../system/route.ts';

/** A server, by the names and IP addresses of its host and by its ports. */
export interface ServerPlace {
  readonly names: readonly string[];
  readonly ports: readonly number[];
}

export function leadsTo(places: readonly ServerPlace[], address: string): boolean {
  const { host, port } = splitAddress(addressOf(address).toLowerCase());
  return places.some(({ names, ports }) => ports.includes(port) && names.some((name) => name.toLowerCase() === host));
}

/** `unchecked` means that the address is not known, or that the host could not try it. */
export type OutsideAnswer = JoinAnswer | { readonly kind: 'silent' | 'unchecked' };

export interface OutsideJoinFacts {
  readonly host: string;
  readonly isGossip: boolean;
  /** Whether the cluster is made anew, so that a cluster which serves elsewhere is another one, even if it lists it. */
  readonly isRebuilt: boolean;
  /** Whether the members of the cluster are known from its leader. */
  readonly isListed: boolean;
  readonly isOverridden: boolean;
  /** The named hosts, and the members of the cluster that is kept. */
  readonly own: readonly ServerPlace[];
  /** The members that the data of the hosts records. The course has accounted for those that have no leader. */
  readonly recorded: readonly ServerPlace[];
  readonly answers: readonly (JoinTarget & { readonly answer: OutsideAnswer })[];
}

type Verdict = 'fine' | 'unchecked' | 'doubtful' | 'other';

function judgeTarget(facts: OutsideJoinFacts, { address, answer, isFederation }: OutsideJoinFacts['answers'][number]) {
  if (answer.kind === 'unchecked') return 'unchecked';
  if (answer.kind === 'silent' || answer.kind === 'harmless') return 'fine';
  const isRecorded = leadsTo(facts.recorded, address ?? '');
  if (answer.kind === 'cluster') return judgeCluster(facts, answer, isRecorded);
  if (isRecorded) return 'fine';
  // An agent's API often listens only on loopback, and its gossip takes the server in all the same.
  return facts.isGossip && facts.isRebuilt && isFederation !== true ? 'other' : 'doubtful';
}

function judgeCluster(
  { own, isGossip, isRebuilt, isListed }: OutsideJoinFacts,
  { leader, peers }: Extract<JoinAnswer, { kind: 'cluster' }>,
  isRecorded: boolean,
): Verdict {
  const listsOwn = peers.some((peer) => leadsTo(own, peer));
  if (leader !== null) return leadsTo(own, leader) || (listsOwn && !isRebuilt && !isListed) ? 'fine' : 'other';
  if (listsOwn || isRecorded) return 'fine';
  return isGossip ? 'other' : 'doubtful';
}

export function judgeOutsideJoins(facts: OutsideJoinFacts): Forecast {
  const { host, answers, isOverridden } = facts;
  const having = (verdict: Verdict) => answers.filter((each) => judgeTarget(facts, each) === verdict);
  const [other, doubtful, unchecked] = [having('other'), having('doubtful'), having('unchecked')];
  const name = (targets: readonly JoinTarget[]): string =>
    `${showList([...new Set(targets.map(({ setting }) => setting))])} on ${host}`;
  const places = (targets: readonly JoinTarget[]): string =>
    showList([...new Set(targets.flatMap(({ address }) => address ?? []))]);
  const warnings = [
    doubtful.length > 0 &&
      `Something answers at ${places(doubtful)}, which is in ${name(doubtful)}, and is not seen to belong to this cluster. If it is of another one, remove that address first.`,
    unchecked.length > 0 &&
      `It could not be checked where all of ${name(unchecked)} leads. If it finds another cluster, the server may join that one.`,
  ].filter((warning) => warning !== false);
  if (other.length === 0) return mergeForecasts([{ warnings }]);

  const isCertain = other.some(({ answer }) => answer.kind === 'cluster');
  const found = isCertain ? 'another cluster answers' : 'an agent answers that is on none of the hosts';
  const reason = `${name(other)} leads to ${places(other)}, where ${found}, so the server may join that cluster`;
  if (isOverridden) return mergeForecasts([{ warnings: [`The setting ${reason}.`, ...warnings] }]);
  const hint =
    `Let the join settings on ${host} name only the hosts of this cluster, or add the missing hosts to the command. ` +
    'To start the server anyway, add --override joins-other-cluster';
  return mergeForecasts([{ warnings, obstacles: [new RefusedError('joins-other-cluster', reason, hint)] }]);
}
