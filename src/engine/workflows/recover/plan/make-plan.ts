import crypto from 'node:crypto';
import { RefusedError, UsageError } from '../../../errors.ts';
import type { MemberId } from '../../../raft/core/types.ts';
import { idChoices, type MemberReport } from '../../../model/member-report.ts';
import type { LossReport } from '../../../model/pick-report.ts';
import type { PlannedMember, RecoveryPlan } from '../../../model/plan.ts';
import { type DirectoryUser, useOf } from '../../../places/directory-use.ts';
import { asServersSpell } from '../pick/facts.ts';
import type { LastResort } from '../pick/last-resort.ts';
import { checkDead } from '../pick/pick-facts.ts';
import type { SurveyedDisk } from '../pick/open-survey.ts';
import { examine } from '../pick/pick.ts';
import { isWhole } from '../pick/present-quorum.ts';
import type { Survey } from '../pick/survey.ts';
import { storeNamed, findProduct } from '../../../products/index.ts';
import type { Decision } from '../../../disk/recovery-target.ts';
import { type DraftedDisk, draftDisk } from './draft-disk.ts';
import { addressesById } from './new-addresses.ts';
import { lossFrom } from './other-source.ts';
import { chooseSource, kinOf, type Lifts, refuseCertainLoss, refusePresentQuorum, refuseRunning } from './refusals.ts';
import { seal } from './seal.ts';
import { type PlanRequest } from './request.ts';

/**
 * Decides a recovery and writes nothing: which disk, up to where, what changes in which file, and what has to be true
 * for it. Lengthy where the data is, since every file of the source is read and hashed.
 * @throws {NoSourceError} When no disk can be the source (exit 9).
 * @throws {RefusedError} With the rule that stands in the way (exit 4).
 */
export async function makePlan(request: PlanRequest): Promise<RecoveryPlan> {
  const { report, disks } = request;
  const evidences = disks.map((disk) => disk.evidence);
  const facts = asServersSpell({ ...request.facts, dead: request.dead }, evidences);
  const outcome = examine(evidences, facts);
  const kin = kinOf(outcome);
  const used = new Set<string>();
  const lifts: Lifts = (rule) => request.overrides.includes(rule) && used.add(rule).has(rule);

  refuseRunning(kin, (label) => userOf(disks.find((disk) => disk.evidence.report.label === label)));
  const ranked = chooseSource(report, outcome, request.source, lifts);
  const disk = disks.find((disk) => disk.evidence.report.label === ranked.label);
  const survey = kin.find((survey) => survey.member.label === ranked.label);
  if (disk === undefined || survey === undefined)
    throw new Error(`the pick names ${ranked.label}, which is not among the disks`);
  const loss = lossAsDecided(
    ranked.label === report.source ? report.loss : lossFrom(ranked.label, outcome, facts),
    request.inDoubt,
  );
  const member = disk.evidence.report;
  const members = membersOf(member);
  const serverId = serverIdOf(survey, members);
  checkDead(facts.dead ?? [], kin, members, serverId);
  const isElsewhere = request.selfAddress !== null || request.newAddresses != null;
  // Who gives other addresses says that the members cannot be started as they are.
  // A cluster of one that only gets a higher revision loses no other member.
  const isOnlyBump = (request.bumpRevision ?? 0) > 0 && members.length === 1;
  if (!isElsewhere && !isOnlyBump) refusePresentQuorum(outcome.report, member.store, lifts);
  refuseCertainLoss(loss, lifts);

  const resort = outcome.resort?.label === ranked.label ? outcome.resort : null;
  const known = {
    resort,
    loss,
    members,
    kin,
    newAddresses: addressesIn(request, member, kin, members),
    planId: uuidFrom(request.randomHex ?? randomHex),
    now: request.now ?? new Date(),
  };
  const first = await draftDisk(
    request,
    disk,
    decide(request, { ...known, survey, serverId }),
    resort?.salvage === null,
  );
  refuseLostVoters(first, known.newAddresses);
  const copies: DraftedDisk[] = [];
  // Where every voter stays, each disk that was read whole is changed alike; the others join again later.
  for (const other of known.newAddresses === null ? [] : kin.filter((value) => value !== survey && isWhole(value))) {
    const further = disks.find((disk) => disk.evidence.report.label === other.member.label);
    if (further === undefined || other.member.role !== 'voter') continue;
    const decision = decide(request, { ...known, survey: other, serverId: serverIdOf(other, members) });
    copies.push(await draftDisk(request, further, decision));
  }
  return seal(request, { ...first, copies, loss, outcome, ranked, used });
}

/**
 * Several disks that each become a cluster of one would be worse than what is there. @throws {RefusedError}
 * `voters-not-kept`.
 */
function refuseLostVoters({ draft, source }: DraftedDisk, addresses: Readonly<Record<MemberId, string>> | null): void {
  if (addresses === null || draft.outcome.voters.length >= Object.keys(addresses).length) return;
  throw new RefusedError(
    'voters-not-kept',
    `the data in ${source.dataDir} can only be made a cluster of one, not moved to new addresses`,
    'Make one of them a cluster of one with --self-address, then set the data of the others aside and let them join it',
  );
}

/** @throws {UsageError} For a store whose members find each other in another way. */
function addressesIn(
  { newAddresses }: PlanRequest,
  { store }: MemberReport,
  kin: readonly Survey[],
  members: readonly PlannedMember[],
): Record<MemberId, string> | null {
  if (newAddresses == null) return null;
  if (!storeNamed(store).traits.canChangeAddresses)
    throw new UsageError(
      `--new-address is for services on hashicorp/raft, and this is ${findProduct({ store, product: null })?.title ?? store}`,
      'Let the old names lead to the new machines (DNS, /etc/hosts) and start the members. If that ' +
        'is impossible, --self-address makes a cluster of one, which the others join',
    );
  return addressesById(newAddresses, kin, members);
}

/** The statement of a pick assumes that entries in doubt are kept. */
function lossAsDecided(loss: LossReport, inDoubt: 'keep' | 'drop'): LossReport {
  if (inDoubt === 'keep' || loss.inDoubt === null) return loss;
  // Of a damaged disk, entries below the floor can be in doubt too; they are never cut.
  const [from, to] = [Math.max(loss.inDoubt.from, loss.floor + 1), loss.inDoubt.to];
  if (from > to) return loss;
  return {
    ...loss,
    statement: `${loss.statement} The operator decided to drop ${from === to ? from : `${from}-${to}`}.`,
  };
}

function decide(
  request: PlanRequest,
  known: {
    survey: Survey;
    resort: LastResort | null;
    loss: LossReport;
    members: PlannedMember[];
    serverId: string;
    newAddresses: Readonly<Record<MemberId, string>> | null;
    kin: readonly Survey[];
    planId: string;
    now: Date;
  },
): Decision {
  const { survey, resort, loss, members, serverId, newAddresses, kin, planId, now } = known;
  const { report } = survey.evidence;
  const last = (resort?.last ?? report.heldTo ?? report.lastEntry).index;
  // What this disk itself knows committed, or what others do and it holds, is never cut.
  const floor = Math.min(last, Math.max(loss.floor, loss.safeTo, report.commitFloor, report.appliedIndex ?? 0));
  const inDoubt = resort?.salvage === null ? 'drop' : request.inDoubt;
  return {
    inDoubt,
    keepTo: inDoubt === 'keep' ? last : floor,
    floor,
    newClusterId: request.newClusterId,
    bumpRevision: request.bumpRevision === 0 ? null : request.bumpRevision,
    revisions: {
      isBumpOff: request.bumpRevision === 0,
      mayLoseWrites: loss.verdict !== 'none' || loss.proof !== 'proven' || (inDoubt === 'drop' && floor < last),
      highestSeen: Math.max(
        request.facts.seenRevision ?? 0,
        ...kin.map(({ evidence }) => evidence.report.state?.revision ?? 0),
      ),
    },
    selfAddress: request.selfAddress,
    newAddresses,
    raftProtocol: request.raftProtocol ?? null,
    serverId,
    members,
    targetMembers: request.targetMembers,
    highestTerm: Math.max(
      ...kin.map(({ member, evidence }) =>
        Math.max(evidence.report.hardState.currentTerm, member.last.term, member.end.term),
      ),
    ),
    why: { verdict: loss.verdict, proof: loss.proof, statement: loss.statement, facts: request.factWords },
    clusterId: report.clusterId,
    planId,
    now,
    randomHex: request.randomHex ?? randomHex,
  };
}

function userOf(disk: SurveyedDisk | undefined): DirectoryUser | null {
  return disk?.place?.isOriginal === true ? (useOf(disk.place.directory).users[0] ?? null) : null;
}

function membersOf(member: MemberReport): PlannedMember[] {
  return (member.confState?.members ?? []).map(({ id, name, addresses, role }) => ({ id, name, addresses, role }));
}

/** How configurations name the source. @throws {RefusedError} `unknown-server`. */
function serverIdOf({ member }: Survey, members: readonly PlannedMember[]): string {
  if (member.serverId !== null) return member.serverId;
  const [only] = members;
  if (only !== undefined && members.length === 1) return only.id;
  throw new RefusedError(
    'unknown-server',
    `the data of ${member.label} does not say which server it belongs to`,
    `Add --id ${member.label}=<server id>. The servers are ${idChoices(members)}`,
  );
}

function randomHex(chars: number): string {
  return crypto
    .randomBytes(Math.ceil(chars / 2))
    .toString('hex')
    .slice(0, chars);
}

/** A random UUID (RFC 9562, version 4) of the given source of chance. */
function uuidFrom(hex: (chars: number) => string): string {
  const digits = hex(32);
  const variant = '89ab'[Number.parseInt(digits[16] ?? '0', 16) & 3] ?? '8';
  return [
    digits.slice(0, 8),
    digits.slice(8, 12),
    `4${digits.slice(13, 16)}`,
    `${variant}${digits.slice(17, 20)}`,
    digits.slice(20, 32),
  ].join('-');
}
