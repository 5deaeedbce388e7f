// An orchestrator may know of voters that no host shows: in claims without a pod, or on nodes that do not report.
import { NoSourceError, RefusedError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import type { PodState, WorkloadState } from '../../model/workload.ts';
import { quorumOf } from '../../model/raft.ts';
import type { ListedMember } from '../identify.ts';
import { describeShortfall, findShortfall, findUnseenRunners } from '../workload.ts';
import { type Draft, names } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import { isBlank } from './judge.ts';
import { type ReadDisk, votersOn } from './members.ts';
import { askOtherVoters } from './old-voters.ts';
import { SilentMajorityError } from './silent-majority.ts';

/** Refuses to rebuild a cluster, or to call its data lost, while its majority may only be out of sight. */
export function guardRebuild(notes: Deliberation, draft: Draft): Draft {
  const { workload } = notes.facts;
  const isRebuild = draft.source !== null && !draft.renewsLog;
  const isAboutLoss = draft.conflict instanceof NoSourceError || draft.dispute?.about === 'loss';
  if (workload === undefined || !(isRebuild || isAboutLoss)) return draft;
  const newest = findNewestDisk(notes, draft);
  const voters = newest === undefined ? votersOfBackup(notes) : votersOn(newest);
  if (findShortfall(workload, voters) === null) noteLeftClaims(notes, workload);
  return refuseScaledDown(notes, workload, voters) ?? refuseLostNodes(notes, workload, voters, newest) ?? draft;
}

function findNewestDisk({ disks }: Deliberation, { source }: Draft): ReadDisk | undefined {
  const usable = [...disks.values()].filter((disk) => !isBlank(disk) && votersOn(disk).length > 0);
  const indexOf = ({ evidence }: ReadDisk): number => evidence.report.confState?.index ?? 0;
  return usable.find(({ host }) => host.name === source) ?? usable.toSorted((a, b) => indexOf(b) - indexOf(a))[0];
}

/** The cluster may have grown since the backup, so that shows too little if claims are left. */
function votersOfBackup({ facts: { backup, workload } }: Deliberation): ListedMember[] {
  const ids = workload?.leftClaims?.length === 0 ? (backup?.snapshot.confState?.voters ?? []) : [];
  return ids.map((id) => ({ id, name: null, addresses: [] }));
}

/** Some charts remove a member when its pod is scaled away. Its claim has no vote then, but may be the last intact copy. */
function noteLeftClaims({ risks }: Deliberation, { leftClaims }: WorkloadState): void {
  if (leftClaims === null || leftClaims.length === 0) return;
  risks.push(
    `A larger scale has left ${showList(leftClaims.map(({ claim }) => claim))}. No voter is known to use that data, ` +
      'so it was not read, but it may be an earlier state of this cluster. If you need it, copy it before you scale up, ' +
      'because a pod may delete it at its start.',
  );
}

function refuseScaledDown(notes: Deliberation, workload: WorkloadState, voters: readonly ListedMember[]): Draft | null {
  const shortfall = findShortfall(workload, voters);
  if (shortfall === null || (shortfall.claims.length === 0 && workload.leftClaims !== null)) return null;
  const reason = `${describeShortfall(workload, shortfall)}, so the data of other voters was not read`;
  if (notes.isOverridden('scaled-down')) {
    notes.risks.push(`Because ${reason}. Delete those claims before you scale it up, or their old cluster returns.`);
    return null;
  }
  const hint =
    'Scale it back, and run this again. Its pods need not become ready. ' +
    'To give up whatever only the other claims hold, add --override scaled-down';
  const refusal = new RefusedError('scaled-down', reason, hint, { next: [workload.scaleTo(shortfall.replicas)] });
  return { ...notes.conflict(refusal), dispute: { about: 'scale', hosts: shortfall.claims.map(({ pod }) => pod) } };
}

function refuseLostNodes(
  notes: Deliberation,
  workload: WorkloadState,
  voters: readonly ListedMember[],
  disk: ReadDisk | undefined,
): Draft | null {
  const missing = notes.facts.missing.map(({ host }) => host);
  const unseen = findUnseenRunners(workload, missing);
  const quorum = quorumOf(voters.length || workload.pods.length);
  if (unseen.length < quorum || notes.isOverridden('nodes-unreachable')) return null;

  const answers = disk === undefined ? [] : askOtherVoters(notes, disk);
  const answering = answers.filter(({ life }) => life === 'lives' || life === 'unidentified');
  const refusal =
    disk !== undefined && answering.length >= quorum ? whileAnswering(unseen, disk.host.name) : whileSilent(unseen);
  return { ...notes.conflict(refusal), dispute: { about: 'nodes', hosts: names(unseen) } };
}

function describeUnseen(unseen: readonly PodState[]): string {
  const verb = unseen.every(({ wasRunning }) => wasRunning) ? 'was last seen running' : 'may still be running';
  const contact = unseen.some(({ strandedOn }) => strandedOn === null)
    ? 'and you may not read whether Kubernetes still hears from those'
    : 'with which Kubernetes has lost contact';
  return `a majority, ${showList(names(unseen))}, ${verb} on ${nodesOf(unseen)}, ${contact}`;
}

function listNodes(pods: readonly PodState[]): string[] {
  return [...new Set(pods.flatMap(({ node, strandedOn = [] }) => node ?? strandedOn ?? 'their former nodes'))];
}

function nodesOf(pods: readonly PodState[]): string {
  return showList(listNodes(pods));
}

function whileAnswering(unseen: readonly PodState[], from: string): RefusedError {
  return new RefusedError(
    'nodes-unreachable',
    `${describeUnseen(unseen)}, and it still answers connections from ${from}`,
    `Do not rebuild the cluster, because it may be serving. Start the kubelet on ${nodesOf(unseen)}, or repair the way from there to the API server`,
  );
}

function whileSilent(unseen: readonly PodState[]): RefusedError {
  return new SilentMajorityError(
    listNodes(unseen),
    describeUnseen(unseen),
    'A node that is only cut off goes on serving its own clients, and nothing in Kubernetes can stop it. ' +
      `Bring back ${nodesOf(unseen)}. Otherwise switch those machines off at your provider or their power supply, ` +
      'and attest that: add --override nodes-unreachable',
  );
}
