// A defragmentation writes a second copy of the database. One that does not fit fills the disk, and can crash the server.
import { RefusedError } from '../../../errors.ts';
import type { MemberSpace } from '../../../live/cluster.ts';
import { type Command, formatCommand, type ToolCommand, withFlags } from '../../../model/command.ts';
import { type DoctorCheck, good, notKnown, wrong } from '../../../model/doctor-check.ts';
import { showList, showSize } from '../../../model/measure-words.ts';
import type { Cure } from './maintenance.ts';

export const ROOM_CHECK = 'defragment-room';
/** The checks whose advice is to take the steps. */
const ADVISE_STEPS = ['alarms', 'database'];

/** The pages of the copy are filled to nine tenths, and the server goes on writing its log. */
const SLACK = 1.1;
const SPARE_BYTES = 8 * 1024 * 1024;

/** The disk that holds the database of a member. */
export interface MemberRoom {
  readonly member: string;
  readonly freeBytes: number;
  /** The copies that earlier defragmentations have left, each with the command that deletes it. */
  readonly leftovers: readonly { readonly file: string; readonly bytes: number; readonly remove: Command }[];
}

export interface RoomFacts {
  readonly cures: readonly Cure[];
  readonly space: readonly MemberSpace[];
  /** It lacks the members whose disks were not seen. */
  readonly rooms: readonly MemberRoom[];
  readonly overrides: readonly string[];
  /** The command that takes the steps, unless they have just been taken. */
  readonly execute: ToolCommand<'doctor'> | null;
}

export interface RoomVerdict {
  readonly check: DoctorCheck;
  /** Set if the steps must not begin. */
  readonly refusal: RefusedError | null;
}

/** Returns null if no member is to be defragmented. */
export function judgeRoom({ cures, space, rooms, overrides, execute }: RoomFacts): RoomVerdict | null {
  const members = cures.flatMap((cure) => {
    if (cure.kind !== 'defragment') return [];
    const used = space.find(({ member }) => member === cure.member)?.usedBytes;
    const room = used === undefined ? undefined : rooms.find(({ member }) => member === cure.member);
    return { name: cure.name, neededBytes: Math.ceil((used ?? 0) * SLACK) + SPARE_BYTES, room };
  });
  if (members.length === 0) return null;
  const refuse = (detail: string, fix: string, more = '', isLifted = false): RoomVerdict => ({
    check: wrong(ROOM_CHECK, detail, fix),
    refusal: isLifted ? null : new RefusedError('no-space', detail, fix + more),
  });
  const short = members.flatMap(({ name, neededBytes, room }) =>
    room === undefined || room.freeBytes >= neededBytes
      ? []
      : `the disk of ${name} has ${showSize(room.freeBytes)} free, and the copy of its database needs up to ${showSize(neededBytes)}`,
  );

  const leftovers = members.flatMap(({ name, room }) => (room?.leftovers ?? []).map((each) => ({ name, ...each })));
  if (leftovers.length > 0) {
    const files = leftovers.map(({ name, file, bytes }) => `${file} (${showSize(bytes)}) on ${name}`);
    return refuse(
      [`a defragmentation has not finished, and has left ${showList(files)}`, ...short].join('; '),
      'Unless it is still running, delete that copy, and restart the member, which may otherwise crash at its next ' +
        `write: ${leftovers.map(({ remove }) => formatCommand(remove)).join(' && ')}`,
    );
  }
  const unseen = members.flatMap(({ name, room }) => (room === undefined ? name : []));
  if (short.length > 0 && !(overrides.includes('no-space') && unseen.length > 0)) {
    const room = Math.min(...members.map((each) => each.room?.freeBytes ?? Infinity));
    const fitting = Math.max(0, room - SPARE_BYTES) / SLACK;
    const anyway = execute && formatCommand(withFlags(execute, { override: [...overrides, 'no-space'] }));
    const ifHistory =
      anyway !== null && fitting > 0 && cures.some(({ kind }) => kind === 'compact')
        ? `\nIf you know that the keys take less than ${showSize(Math.floor(fitting))} without their history: ${anyway}`
        : '';
    const fix =
      'Free that much space or enlarge the volume, and run this again. recover clean shows what earlier changes have left there';
    return refuse(short.join('; '), fix, ifHistory, overrides.includes('no-space'));
  }

  const most = showSize(Math.max(...members.map(({ neededBytes }) => neededBytes)));
  if (unseen.length === 0)
    return { check: good(ROOM_CHECK, `each disk has room for a copy of up to ${most}`), refusal: null };
  const detail = `a defragmentation writes a copy of up to ${most}, and the free space on the disk of ${showList(unseen.toSorted())} was not seen`;
  const hint =
    'Name every member with --host, --statefulset or --container. Or look at each data directory with df, and add ' +
    '--override room-unknown if the copy fits';
  const isLifted = overrides.includes('room-unknown');
  return {
    check: notKnown(ROOM_CHECK, detail),
    refusal: isLifted ? null : new RefusedError('room-unknown', detail, hint),
  };
}

/** The checks of the cluster, which advise no step that is known not to fit. */
export function withRoom(checks: readonly DoctorCheck[], { check, refusal }: RoomVerdict): DoctorCheck[] {
  const advice = `A defragmentation has to wait, because ${check.detail}. ${check.fix}`;
  const revise = (each: DoctorCheck): DoctorCheck =>
    ADVISE_STEPS.includes(each.name) && each.fix !== undefined ? { ...each, fix: advice } : each;
  return [...(refusal?.rule === 'no-space' ? checks.map(revise) : checks), check];
}
