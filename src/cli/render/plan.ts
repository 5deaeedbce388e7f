import { LONGEST_ID, nameOf } from '../../engine/model/member-report.ts';
import { RESTART_KUBERNETES } from '../../engine/model/kubernetes.ts';
import { bumpedRevision, type FileChange, type RecoveryPlan, shortPlanId } from '../../engine/model/plan.ts';
import { keepsVoters, targetNamed } from '../../engine/operations/install/plan/targets.ts';
import { storeNamed } from '../../engine/products/index.ts';
import { type Redaction, showStoredKey } from '../frame/escape.ts';
import { describeEntries } from '../../engine/cluster/pick/loss.ts';
import type { PlanDifference } from '../../engine/workflows/recover/plan/diff.ts';
import { marginWords } from '../../engine/workflows/recover/plan/plan-notes.ts';
import { salvageParagraphs } from './salvage.ts';
import { grid, hang, head, paragraphs, rest, shortList, unwrapped } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { listOf, lossWords, formatPosition, formatRange, showMinute, uniqueNames } from './words.ts';
import { sourcePlace } from '../../engine/operations/install/plan/source-place.ts';
import { showSize, counted } from '../../engine/model/measure-words.ts';

const SHOWN_CHANGES = 8;
const SHOWN_NOTES = 2;
const SHOWN_DIFFERENCES = 20;
const INDENT = ' '.repeat(14);
const SHORT_DATE_MS = 12 * 3_600_000;

/**
 * A plan on one screen: the state before and after, the steps, the members to fence, and how to undo it. `undo` is the
 * command for that.
 */
export function* planScreen(
  plan: RecoveryPlan,
  style: Style,
  now = new Date(),
  undo = plan.rollback.command,
  redaction: Redaction = 'values',
): Lines {
  const { files, notes, overrides, why, keepTo, rollback } = plan;
  const deed = keepsVoters(plan)
    ? `give all voters their new addresses, on ${counted(1 + (plan.copies?.length ?? 0), 'disk')}`
    : `make ${style.strong(plan.source)} a cluster of one`;
  yield* head(style, `PLAN ${shortPlanId(plan)}`, deed, headlineContext(plan, style, now));
  yield* grid(style, facts(plan));
  yield* stepLines(plan, style);
  const lifted = new Map(overrides.map(({ rule, by }) => [rule, `${rule}, by ${by.replace('@', ' on ')}`]));
  yield* paragraphs(style, [
    ['Loss', plan.salvage === undefined || style.verbose ? null : why.loss.statement, style.caution],
    ...salvageParagraphs(plan.salvage, style, redaction),
    ['Also', copyWords(plan)],
    ['Fences', fenceWords(plan)],
    ['Kubernetes', plan.kubernetes === undefined ? null : RESTART_KUBERNETES],
    ['Overrides', [...lifted.values()]],
    ['Note', shortList(style, notes, SHOWN_NOTES)],
  ]);
  yield* rest(style, notes.length - SHOWN_NOTES, 'more notes');
  yield* paragraphs(style, [
    [keepTo >= (why.loss.inDoubt?.to ?? 0) ? 'Kept' : 'Dropped', doubtWords(plan, redaction)],
    ['Undo', `${undo}, until ${rollback.until}`],
  ]);
  if (!style.verbose) return;
  const sum = (sha256: string): string => `sha256 ${sha256.slice(0, 16)}`;
  yield* paragraphs(style, [
    ['Loss', why.loss.statement],
    ['You said', plan.facts],
    ['Grow', `${marginWords(1)}; back to ${marginWords(plan.targetMembers)}, one member at a time`],
    ['Join', plan.joins.map(({ member, settings }) => `${member}: ${settings.join('  ')}`)],
    ['Evidence', plan.evidence.map(({ label, digest }) => `${label}, ${sum(digest)}`)],
    ['File', files.map((file) => `${file.path}, ${file.bytes} bytes, ${sum(file.sha256)}`)],
  ]);
}

/** The four steps of the apply, with the files that change. */
function* stepLines(plan: RecoveryPlan, style: Style): Lines {
  const { steps, files } = plan;
  const [backup, build, check] = ['backup', 'build', 'check'].map((kind) => steps.find((step) => step.kind === kind));
  const allocated = backup?.before?.['allocatedBytes'];
  const bytes = typeof allocated === 'number' ? allocated : files.reduce((sum, file) => sum + file.bytes, 0);
  // Paths are not wrapped in a pipe, where a program may read them.
  const whole = style.terminal ? style : unwrapped(style);
  yield* paragraphs(whole, [
    ['1 backup', `${counted(files.length, 'file')}, ${showSize(bytes)} on disk -> ${backup?.target ?? ''}`],
    ['2 build', `${plan.dataDir === null ? 'next to the data' : `in ${build?.target ?? ''}`}; ${changeWords(plan)}:`],
  ]);
  const changes = plan.changes.flatMap((change) => changeLines(change, style));
  yield* shortList(style, changes, SHOWN_CHANGES);
  yield* rest(style, changes.length - SHOWN_CHANGES, 'more lines');
  yield* paragraphs(whole, [
    ['3 check', checkWords(plan, check?.before?.['firstIndex'])],
    ['4 swap', 'rename the result into place'],
  ]);
}

/** `LOSS UNKNOWN, planned 03:21 +01:00 by root on cp-1`. */
function headlineContext({ why: { loss }, createdAt, madeBy }: RecoveryPlan, style: Style, now: Date): string {
  const minute = showMinute(createdAt);
  const at = now.getTime() - Date.parse(createdAt) < SHORT_DATE_MS ? minute.slice(11) : minute;
  const by = madeBy === undefined ? '' : ` by ${madeBy.replace('@', ' on ')}`;
  if (loss.verdict === 'none') return `${lossWords(style, loss)}  planned ${at}${by}`;
  return `${lossWords(style, loss, '')}, planned ${at}${by}`;
}

/** The facts of the cluster before and after the recovery. */
function facts(plan: RecoveryPlan): string[] {
  const { outcome, why, cluster, newClusterId, keepTo } = plan;
  const { commitIndex, generation, revision, lastEntry } = outcome;
  const ranked = why.ranking.find(({ label }) => label === plan.source);
  const doubt = why.loss.inDoubt;
  const kept = doubt === null || keepTo >= doubt.to ? 'kept' : keepTo < doubt.from ? 'dropped' : `kept up to ${keepTo}`;
  const same = cluster.clusterId === null ? 'the store has none' : 'stays the same';
  const clusterId = newClusterId ? `${cluster.clusterId ?? 'none'} -> ${newClusterId}` : same;
  const list: [label: string, value: string | null][] = [
    ['voters', voterWords(plan)],
    ['last', `${ranked === undefined ? '?' : formatPosition(ranked.lastEntry)} -> ${formatPosition(lastEntry)}`],
    ['commit', commitIndex === null ? null : `${ranked?.commitFloor ?? '?'} -> ${commitIndex}`],
    ['in doubt', doubt === null ? 'nothing' : `${formatRange(doubt)} -> ${kept}`],
    ['lineage', generation === null ? null : `generation ${generation - 1} -> ${generation}`],
    ['revision', revisionWords(plan)],
    ['cluster id', newClusterId || (revision ?? generation) === null ? clusterId : null],
  ];
  return list.flatMap(([label, value]) => (value === null ? [] : `${label.padEnd(10)}  ${value}`));
}

function revisionWords(plan: RecoveryPlan): string | null {
  const bumped = bumpedRevision(plan);
  if (bumped !== null) return `bumped to ${bumped}, so that watchers start over`;
  const { kubernetes, outcome, store, why } = plan;
  if (!storeNamed(store).traits.hasRevisions && outcome.revision === null) return null;
  const isLossless = kubernetes
    ? kubernetes.revision === 'unchanged'
    : why.loss.proof === 'proven' && why.loss.verdict === 'none';
  const advice = isLossless ? ': no write is lost' : '; restart watchers';
  return `${outcome.revision === null ? '' : `${outcome.revision}, `}kept${advice}`;
}

/** The voters before and after. Each is shown by its name or else its label, and no two get the same name. */
function voterWords({ outcome, cluster, copies = [], source }: RecoveryPlan): string {
  const before = cluster.members.filter((member) => member.role === 'voter').map((member) => member.id);
  const own = outcome.memberId ?? (outcome.voters.length === 1 ? outcome.voters[0] : undefined);
  const names = uniqueNames([...before, ...outcome.voters], (id) => {
    const member = cluster.members.find((member) => member.id === id);
    const label = id === own ? source : copies.find((copy) => copy.serverId === id)?.label;
    return [member?.name, label, id.length > LONGEST_ID ? member?.addresses[0] : id];
  });
  const [from, to] = [before, outcome.voters].map((ids) => ids.map((id) => names.get(id) ?? id));
  return `${from?.sort().join(' ')} -> ${to?.join(' ')}`;
}

/** `3 files equal, 1 changed`. */
function changeWords({ changes, files }: RecoveryPlan): string {
  const count = (kind: FileChange['kind']): number => changes.filter((change) => change.kind === kind).length;
  const equal = files.filter(
    (file) => !changes.some((change) => change.kind !== 'create' && change.path === file.path),
  );
  const counts = { changed: count('replace'), new: count('create'), removed: count('remove') };
  const others = Object.entries(counts).flatMap(([word, number]) => (number === 0 ? [] : `${number} ${word}`));
  return [`${counted(equal.length, 'file')} equal`, ...others].join(', ');
}

function changeLines({ kind, path, lines, bytesBefore, bytesAfter }: FileChange, style: Style): string[] {
  const painted = (line: string): string => style.state(line.slice(0, 1)) + line.slice(1);
  // A first line without a sign says where in the file.
  const where = lines.slice(0, 1).filter((line) => !/^[+~\- ]|^$/.test(line));
  const sign = { create: '+', replace: '~', remove: '-' }[kind];
  const bytes = kind === 'create' ? bytesAfter : kind === 'remove' ? bytesBefore : null;
  const size = where.length > 0 || bytes === null ? [] : [showSize(bytes)];
  return [
    INDENT + painted(`${sign} ${[path, ...where, ...size].join(', ')}`),
    ...lines.slice(where.length).map((line) => `${INDENT}  ${painted(line)}`),
  ];
}

function checkWords({ outcome, product, target, keepTo }: RecoveryPlan, firstIndex: unknown): string {
  const reader = product ?? 'the server';
  const { isFinishedByServer, startsNewLog } = targetNamed(target);
  const end = isFinishedByServer ? keepTo : outcome.lastEntry.index;
  // The first index of a log that is empty, or older than its snapshot, is after the end.
  const from = !startsNewLog && typeof firstIndex === 'number' && firstIndex <= end ? `${firstIndex}-` : 'up to ';
  const voters = outcome.voters.length === 1 ? 'one voter' : `${outcome.voters.length} voters`;
  return `read it back as ${reader} would: ${voters}, ${from}${end} without a gap`;
}

/** The disks that are changed as the source is. */
function copyWords({ copies = [], source, why }: RecoveryPlan): string[] {
  return copies.map(({ label, dataDir, changes }) => {
    const where =
      sourcePlace({ dataDir, why, source: label }) ?? 'made from a copy: name the data directory with apply --data';
    return `${label}, changed as ${source} is: ${counted(changes.length, 'file')} in ${where}`;
  });
}

function fenceWords({ fences, outcome, cluster }: RecoveryPlan): string[] {
  const fenced = fences
    .map(({ member, addresses: [address = ''], action }) => {
      const name = nameOf(member, cluster.members);
      const host = address.replace(/^[a-z]+:\/\//, '').replace(/:\d+\/?$/, '');
      return { name, shown: host === '' || name === address ? name : `${name} (${host})`, action };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  if (fenced.length === 0) return [];
  const all = listOf(fenced.map(({ shown }) => shown));
  if (outcome.generation !== null)
    return [`keep ${all} off: their data is of an older generation; set it aside before they join under new ids`];
  // If all have the same action, it is shown once.
  const [each, ...others] = new Set(fenced.map(({ name, action }) => action.replace(` ${name} `, ' each ')));
  if (fenced.length > 1 && others.length === 0) return [`${all}: ${each}`];
  return fenced.map(({ shown, action }) => `${shown}: ${action}`);
}

/** Describes the contents of the entries in doubt. */
function doubtWords({ doubt, why, store }: RecoveryPlan, redaction: Redaction): string | null {
  const { inDoubt, verdict } = why.loss;
  if (inDoubt === null || doubt?.from !== inDoubt.from) return null;
  const what =
    describeEntries(doubt, (key) => showStoredKey(key, redaction)) ?? counted(inDoubt.entries, 'entry', 'entries');
  if (!storeNamed(store).traits.alwaysSavesCommitIndex)
    return `${what}: the store does not say whether it was committed, but it usually was`;
  return `${what}: ${verdict === 'none' ? 'it was never acknowledged to a client' : 'it may have been acknowledged to a client'}`;
}

/** The screen of `recover diff`. */
export function* planDiffScreen(plans: RecoveryPlan[], differences: readonly PlanDifference[], style: Style): Lines {
  const names = plans.map((plan) => `plan ${shortPlanId(plan)}`).join(' and ');
  if (differences.length === 0) return yield* head(style, 'EQUAL', `${names} decide the same`);
  yield* head(style, 'DIFFERENT', `${names} in ${counted(differences.length, 'place')}`);
  for (const { field, a: left, b: right } of shortList(style, differences, SHOWN_DIFFERENCES)) {
    const sign = left === null ? '+' : right === null ? '-' : '~';
    yield* hang(style, `  ${style.state(sign)} ${field}  `, [left ?? [], right ?? []].flat().join(' -> '));
  }
  yield* rest(style, differences.length - SHOWN_DIFFERENCES);
}
