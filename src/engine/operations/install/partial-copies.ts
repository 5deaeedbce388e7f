import fs from 'node:fs';
import path from 'node:path';
import type { DiskRequest } from '../../cluster/disks/reader.ts';
import { RefusedError } from '../../errors.ts';
import type { HostData } from '../../sites/data.ts';
import { PartialCopy } from '../../sites/data/partial-copy.ts';
import { commandText } from '../../model/command.ts';
import { type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import { WORK_DIRECTORY } from '../../system/not-data.ts';
import { orElse } from '../../system/or-else.ts';
import { hasProcessEnded, thisPlaceDigest } from '../../system/process-end.ts';
import { removeAtEnd, removeNow } from '../../system/remove-at-end.ts';

/** No command looks for data in a directory with such a name. The pid and the place of its owner follow. */
const PARTIAL_PREFIX = `${WORK_DIRECTORY}-partial-`;
/** Names without a place are taken to be from this one. */
const OWNER = /^(\d+)-(?:([\da-f]{6})-)?/;

const copies = new Map<string, PartialCopy>();
let isWatchingSignals = false;

function keyOf({ host, dataDir }: HostData, caseDir: string, part: DiskRequest['part']): string {
  return JSON.stringify([path.resolve(caseDir), host.name, dataDir, part]);
}

/** The partial copy that this process has made of a member's data, if any. */
export function findPartialCopy(data: HostData, caseDir: string): PartialCopy | null {
  return copies.get(keyOf(data, caseDir, 'member')) ?? null;
}

/** Returns the partial copy of a member's data. It lies in the case, and is removed when this process ends. */
export function partialCopyOf(data: HostData, caseDir: string, part: DiskRequest['part'] = 'member'): PartialCopy {
  const known = copies.get(keyOf(data, caseDir, part));
  if (known !== undefined) return known;
  const copy = new PartialCopy(path.join(newPlaceForCopy(caseDir), data.host.name.replaceAll(/[^A-Za-z0-9_-]/g, '-')));
  copies.set(keyOf(data, caseDir, part), copy);
  return copy;
}

/** Makes a private directory in the case, which is removed when this process ends. */
export function newPlaceForCopy(caseDir: string): string {
  for (const { directory, isHere } of findAbandoned(caseDir))
    if (isHere) fs.rmSync(directory, { recursive: true, force: true });
  if (!isWatchingSignals) removeAtSignals();
  const root = fs.mkdtempSync(path.resolve(caseDir, `${PARTIAL_PREFIX}${process.pid}-${thisPlaceDigest()}-`));
  removeAtEnd(root);
  return root;
}

/** @throws {RefusedError} `plan-partial`, if the plan was made from a partial copy, which ended with its process. */
export function refusePartialPlan(plan: RecoveryPlan): void {
  if (plan.partlyRead === undefined) return;
  const run = commandText('recover run');
  throw new RefusedError(
    'plan-partial',
    `plan ${shortPlanId(plan)} was made by ${run} from parts of the data, so the data cannot be compared with it`,
    `Nothing was changed. Use ${run} with the same hosts, which continues or plans again`,
  );
}

function removeAtSignals(): void {
  isWatchingSignals = true;
  for (const signal of ['SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => {
      // Another listener decides when the process ends. Without one, it dies of the signal as if it had not been caught.
      if (process.listenerCount(signal) > 0) return;
      removeNow();
      process.kill(process.pid, signal);
    });
}

/**
 * The partial copies in a case that were left behind, as by a power failure. Those of another machine or container are
 * listed too, but may still be in use.
 */
export function findAbandoned(caseDir: string): { directory: string; isHere: boolean }[] {
  const here = thisPlaceDigest();
  return orElse(() => fs.readdirSync(caseDir), [])
    .filter((name) => name.startsWith(PARTIAL_PREFIX))
    .flatMap((name) => {
      const [, pid, place = here] = OWNER.exec(name.slice(PARTIAL_PREFIX.length)) ?? [];
      const isHere = place === here;
      return isHere && !hasProcessEnded({ pid: Number(pid) }) ? [] : [{ directory: path.join(caseDir, name), isHere }];
    });
}
