// Finds the changes of other commands that are running or unfinished. It only reads.
import { isOvertaken } from '../../cluster/changes.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { MemberList } from '../../live/member-list.ts';
import { CHANGE_KINDS, type ChangeKind, type ChangeRecord, REWIND } from '../../model/change-record.ts';
import { command, type Command, type ConnectionFlags, formatCommand, placeholder } from '../../model/command.ts';
import { printable } from '../../model/control-characters.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showList, showMoment } from '../../model/measure-words.ts';
import { describeHolder, type Holder, isCaller } from '../../sites/lock-holder.ts';
import { describeClaim, readClaim, showsLife } from './claim.ts';
import { mayStillRun } from './hooks.ts';
import type { Records } from './records.ts';

export interface OtherChanges {
  readonly isRunning: boolean;
  readonly findings: readonly Finding[];
  /** The previews that continue the unfinished ones. */
  readonly next: readonly Command[];
}

export interface Sight {
  /** Null if no server answers. */
  readonly cluster: LiveCluster | null;
  readonly list: MemberList | null;
  readonly connection: ConnectionFlags;
  /** Set by a caller that holds the lock, so that no other change can be running. */
  readonly hasLock?: boolean;
  /** Selects the unfinished change that the caller is going to continue, and so does not warn of. */
  readonly isOwn?: ((record: ChangeRecord) => boolean) | undefined;
}

const NOUNS: Readonly<Record<ChangeKind, string>> = {
  recovery: 'a recovery',
  member: 'a change of the members',
  upgrade: 'an upgrade',
  drill: 'a drill',
};

export async function findOtherChanges(records: Records, sight: Sight): Promise<OtherChanges> {
  const { holder = null, leftover = null } = sight.hasLock === true ? {} : await findHolder(records, sight.cluster);
  if (holder !== null && isCaller(holder)) return { isRunning: false, findings: [], next: [] };
  const open = Object.values(records.found).filter((record) => record.isOpen);
  if (holder !== null) {
    const step = open.find((record) => holder.name.endsWith(record.command))?.steps.at(-1);
    const doing = step === undefined ? '' : `. Its last step is: ${printable(step)}`;
    const message = `the cluster is being changed by ${describeHolder(holder)}${doing}`;
    const fix = 'Wait until that command has ended. It may have stopped a server on purpose';
    return { isRunning: true, findings: [finding('change-running', 'warn', message, { fix })], next: [] };
  }
  const unfinished = open.filter((record) => sight.isOwn?.(record) !== true && !isOvertaken(record, sight.list));
  const findings = [
    ...unfinished.map((record) => describeUnfinished(record, continuation(record, records, sight.connection))),
    ...(leftover === null || open.length > 0 ? [] : [leftover]),
    ...CHANGE_KINDS.flatMap((kind) => describeDoubt(kind, records)),
  ];
  const next = unfinished.flatMap((record) => continuation(record, records, sight.connection) ?? []);
  return { isRunning: false, findings, next };
}

async function findHolder({ places }: Records, cluster: LiveCluster | null) {
  const [found, ...onHosts] = await Promise.all([
    cluster && readClaim(cluster),
    ...places.map(async (place): Promise<Holder | null> =>
      place.readHolder ? unlessFailed(place.readHolder()) : null,
    ),
  ]);
  const holder = onHosts.find((each) => each !== null) ?? null;
  if (holder !== null || cluster === null || found === null) return { holder, leftover: null };
  if (await showsLife(cluster, found)) return { holder: found.claim, leftover: null };
  const message = `a change was interrupted, or cannot reach the cluster now: ${describeClaim(found)}`;
  const fix = 'If it was interrupted, the same command continues it';
  return { holder, leftover: finding('change-unfinished', 'warn', message, { fix }) };
}

function describeDoubt(kind: ChangeKind, { doubts, later }: Records): Finding[] {
  if (doubts[kind] === undefined) return [];
  const message = `it is not known whether ${NOUNS[kind]} is unfinished, because ${doubts[kind]}`;
  const fix = later[kind]?.hint ?? 'The next change of that kind replaces the record';
  return [finding('change-record-damaged', 'warn', message, { fix })];
}

function describeUnfinished(record: ChangeRecord, onward: Command | null): Finding {
  const { kind, operators, startedAt, intent, steps, loss, hook } = record;
  const sentences = [
    `${NOUNS[kind]} is not finished. ${showList(operators)} began it on ${showMoment(startedAt)}: ${intent}`,
    ...(steps.length === 0 ? [] : [`Its last step was: ${steps.at(-1)}`]),
    ...(loss === null || loss.verdict === 'none' ? [] : [`It has stated a ${loss.verdict} loss of writes`]),
    ...(mayStillRun(hook) ? [`Its command for ${hook.name} may still be running`] : []),
  ];
  const undo = kind === 'drill' ? '. Only the same drill puts the original data back and removes its keys' : '';
  const fix = onward === null ? 'The same command continues it' : `To continue it: ${formatCommand(onward)}`;
  const message = printable(sentences.map((each) => each.replace(/\.$/, '')).join('. '));
  return finding('change-unfinished', 'warn', message, { fix: `${fix}${undo}` });
}

/** The hosts are those that this operator has named. A record never chooses them, or any flag. */
function continuation(record: ChangeRecord, { places }: Records, connection: ConnectionFlags): Command | null {
  const [first, second, third] = record.args;
  if (record.command === 'upgrade abort') return command('upgrade abort', [], { 'roll-back': true, ...connection });
  const check = record.files['commands']?.split(',').includes('check') === true ? placeholder('command') : undefined;
  if (record.kind === 'upgrade')
    return 'plan' in record.files ? command('upgrade run', [], { check, ...connection }) : null;
  // Without its flags, a rewind would only start the servers again.
  if (record.kind !== 'member' && first === REWIND) return null;
  if (record.kind !== 'member') {
    const { lab: _lab, ...hosts } = connection;
    const hasHosts = connection.container !== undefined || places.some(({ isPrivate }) => isPrivate !== true);
    return hasHosts ? command('recover run', [], hosts) : null;
  }
  if (first === undefined) return null;
  if (record.command === 'member add') return command('member add', [first, second], connection);
  if (record.command === 'member remove') return command('member remove', [first], connection);
  const isReplacement = record.command === 'member replace' && second !== undefined;
  return isReplacement ? command('member replace', [first, second, third], connection) : null;
}
