// Every course passes through here. Each host needs a proof that it loses no write, or a statement of what it may lose.
import { showList } from '../../model/measure-words.ts';
import { type Fact, observed, unknown } from '../fact.ts';
import type { UnsharedWrites } from '../history.ts';
import { describeRisk, describeWrites, judgeLoss, type Proof, type WritesAtRisk } from '../verdicts.ts';
import { answersAsMember, type HostFacts, mayHaveFiles, provenCluster } from '../view.ts';
import { type Decision, type Draft, type HostDecision, hostsWith } from './decision.ts';
import { Deliberation } from './deliberation.ts';
import { isBlank } from './judge.ts';
import type { ReadDisk } from './members.ts';

/** Adds the loss to a course. It becomes a conflict if it gives up committed writes without the operator's word. */
export function accountForWrites(notes: Deliberation, draft: Draft): Decision {
  if (draft.conflict !== null) return undecided(draft);
  const compared = notes.hosts.filter((host) => findPlainProof(notes, draft, host) === null);
  notes.readAll(compared.filter((host) => !notes.strangers.has(host)));
  const accounts = notes.hosts.map((host) => findPlainProof(notes, draft, host) ?? compareHost(notes, draft, host));
  const atRisk = accounts.filter((account) => typeof account !== 'string');
  const disputed = atRisk.flatMap(({ host, writes }) =>
    writes.isKnown && writes.value.isCommitted && !isGivenUp(notes, host) ? [{ host, writes: writes.value }] : [],
  );
  if (disputed.length > 0) return { ...undecided(dispute(notes, draft, disputed)), atRisk };
  const doubts = [...draft.doubts, ...notes.earlierLosses, ...atRisk.map(describeRisk)];
  return {
    ...draft,
    atRisk,
    doubts,
    loss: judgeLoss(accounts, draft.rebuildLoss ?? notes.facts.run.rebuild?.loss ?? null, notes.earlierLosses),
  };
}

/** What is lost depends on the operator's answer. */
function undecided(conflict: Draft): Decision {
  return { ...conflict, atRisk: [], loss: { verdict: 'possible', lines: [] } };
}

function actionOn({ hosts }: Draft, { name }: HostFacts): HostDecision['action'] | undefined {
  return hosts.find(({ host }) => host === name)?.action;
}

/** The proofs that need no log. */
function findPlainProof(notes: Deliberation, draft: Draft, host: HostFacts): Proof | null {
  const action = actionOn(draft, host);
  if (action === 'keep' || (action === 'start' && provenCluster(host) !== null)) return 'kept';
  if (!mayHaveFiles(host) && answersAsMember(host)) return notes.followers.has(host) ? 'follows' : null;
  if (action === 'join' || notes.unused.has(host)) return 'empty';
  if (notes.historyOf(host).rejoin === 'setting-aside') return 'confirmed';
  if (notes.leftBehind.has(host)) return null;
  if (action === 'recover' || (draft.source !== null && draft.survivors.length === 0)) return 'rebuild';
  return notes.followers.has(host) ? 'follows' : null;
}

function compareHost(notes: Deliberation, draft: Draft, host: HostFacts): Proof | WritesAtRisk {
  const disk = notes.disks.get(host);
  const isStarted = actionOn(draft, host) === 'start';
  const risk = (writes: WritesAtRisk['writes']): WritesAtRisk => ({
    host: host.name,
    writes,
    keptBy: isStarted ? 'copy' : 'set-aside',
  });
  const stranger = notes.strangers.get(host);
  if (stranger !== undefined) return risk(stranger);
  if (disk === undefined) return { ...risk(unknown('its data is only in its process')), keptBy: 'nothing' };
  if (isBlank(disk) || disk.holdsNoStore === true) return 'empty';

  const found = listUnshared(notes, draft, disk, isStarted);
  const [writes] = found.flatMap((each) => (each.isKnown ? (each.value ?? []) : []));
  if (writes !== undefined) return risk(observed(writes));
  const doubt = found.find((each) => !each.isKnown);
  if (doubt === undefined)
    return provenCluster(host) === null || isStarted
      ? 'contained'
      : risk(unknown('it takes writes until it is stopped'));
  // The ranking counts votes, and has already said that the loss is open if it could not prove otherwise.
  const isStated = draft.ranked?.includes(host.name) === true && (draft.rebuildLoss?.verdict ?? 'none') !== 'none';
  return isStated ? 'rebuild' : risk(doubt);
}

/** Compares a disk with each history that may survive. */
function listUnshared(
  notes: Deliberation,
  draft: Draft,
  disk: ReadDisk,
  isStarted: boolean,
): Fact<UnsharedWrites | null>[] {
  const earlier = notes.leftBehind.get(disk.host);
  if (earlier !== undefined && draft.source === null) return [earlier];
  if (draft.survivors.length === 0) return [earlier ?? unknown('no other log was read')];
  const found = notes.hosts
    .filter((host) => host !== disk.host && draft.survivors.includes(host.name))
    .map((survivor) => notes.compare(disk, survivor).unshared);
  return isStarted && notes.hasUnreadVoters
    ? [...found, unknown('the hosts of the running voters were not read')]
    : found;
}

/** Whether the operator has accepted the loss of this host's writes, now or when the run was confirmed. */
function isGivenUp(notes: Deliberation, name: string): boolean {
  if (notes.kept !== null && notes.kept.name !== name) return true;
  if (notes.isOverridden('certain-loss')) return true;
  return notes.hosts.some(
    (host) => host.name === name && (notes.replaced.has(host) || notes.historyOf(host).isGivenUp),
  );
}

function dispute(
  notes: Deliberation,
  draft: Draft,
  disputed: readonly { host: string; writes: UnsharedWrites }[],
): Draft {
  const holders = disputed.map(({ host }) => host);
  const serving = hostsWith(draft, 'keep');
  const survivor =
    serving.length > 0 ? `the cluster that serves on ${showList(serving)}` : (draft.survivors[0] ?? draft.source);
  const held = disputed.map(({ host, writes }) => `${describeWrites(writes)} of ${host}`);
  const { rebuild } = notes.facts.run;
  const choice =
    rebuild === null
      ? 'Each history may have writes that the other lacks. To keep that of one host and set all other data aside, add --keep <host>'
      : `To set that data aside, add --keep ${serving[0] ?? rebuild.host}. To go back to the old cluster, undo this run`;
  const conflict = notes.disagreement(
    `${survivor} lacks ${showList(held)}`,
    `Do not start ${showList(holders, 'or')} by hand. ${choice}`,
  );
  return { ...conflict, ranked: draft.ranked, dispute: { about: 'histories', hosts: holders } };
}
